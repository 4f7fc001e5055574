package app

import (
	"context"
	"fmt"
	"strconv"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/clock"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/controlplane/addons"
	"github.com/proa-project/proa/internal/controlplane/controllers"
	"github.com/proa-project/proa/internal/controlplane/controllers/noderange"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
	"github.com/proa-project/proa/internal/controlplane/scheduler"
	"github.com/proa-project/proa/internal/controlplane/scheduler/devices"
	"github.com/proa-project/proa/internal/controlplane/scheduler/volumes"
	"github.com/proa-project/proa/internal/kube/eventsink"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/node/loop"
)

// pluginTimeout limits the time in which CNI plugins say whether they can work.
const pluginTimeout = 5 * time.Second

// kubeClients has the clients of a component, and the informers that all components share.
// Objects from the informers must not be changed.
type kubeClients struct {
	config    *rest.Config
	client    kubernetes.Interface
	services  kubernetes.Interface // for the node's network services; on a joined node they act as another user
	informers informer.Factory
	events    record.EventBroadcaster
	clock     clock.WithTicker

	createEvent  eventsink.Create  // nil if events take requests
	updateStatus loop.UpdateStatus // nil if statuses of pods take requests
}

// The names of upstream's programs. What a component writes has the name of the program that
// would do so there, in managedFields and in the audit log.
const (
	nodeProgram       = "kubelet"
	schedulerProgram  = "kube-scheduler"
	controllerProgram = "kube-controller-manager"
)

// newKubeClients returns clients that write in the name of a program. Its events are sent
// until ctx ends; createEvent may be nil.
func newKubeClients(ctx context.Context, program string, config *rest.Config, shared informer.Factory, createEvent eventsink.Create) (*kubeClients, error) {
	config = rest.CopyConfig(config)
	config.UserAgent = program + "/" + version.Kubernetes
	config.WarningHandler = rest.NoWarnings{} // they are for people, such as "v1 Endpoints is deprecated"
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	return &kubeClients{
		config:    config,
		client:    client,
		services:  client,
		informers: shared,
		events:    eventsink.New(ctx, client.CoreV1(), createEvent),
		clock:     clock.RealClock{},

		createEvent: createEvent,
	}, nil
}

// recorder returns a recorder for the events of a component.
func (clients *kubeClients) recorder(component, host string) record.EventRecorder {
	return clients.events.NewRecorder(scheme.Scheme, v1.EventSource{Component: component, Host: host})
}

// startComponents starts the scheduler, the controllers and the node, and returns when the
// node is Ready.
func (s *server) startComponents(ctx context.Context, components *errgroup.Group) error {
	if err := s.elect(ctx, components, schedulerProgram, s.startScheduler); err != nil {
		return err
	}
	if err := s.elect(ctx, components, controllerProgram, s.startControllers); err != nil {
		return err
	}
	clients, err := newKubeClients(ctx, nodeProgram, s.api.LoopbackConfig(), s.api.Informers(), s.api.EventCreator())
	if err != nil {
		return err
	}
	if clients.updateStatus, err = s.api.PodStatusUpdater(nodeProgram); err != nil {
		return err
	}
	folder, err := s.addonFolder()
	if err != nil {
		return err
	}
	components.Go(func() error { return folder.Run(ctx) })
	keep := func(addrs []string) error { return join.KeepServers(s.layout.Node(), addrs) }
	if err := s.followServers(ctx, clients, components, strconv.Itoa(s.cluster.APIPort), keep); err != nil {
		return err
	}
	return s.startNodeComponents(ctx, clients, components)
}

// addonFolder returns the folder of addons in the data folder.
func (s *server) addonFolder() (*addons.Folder, error) {
	applier, err := addons.NewApplier(s.api.LoopbackConfig())
	if err != nil {
		return nil, err
	}
	return &addons.Folder{Dir: s.layout.Addons(), Apply: applier.Apply, Log: s.log}, nil
}

// startNodeComponents starts what runs on every node, and returns when the node is Ready.
func (s *server) startNodeComponents(ctx context.Context, clients *kubeClients, components *errgroup.Group) error {
	components.Go(func() error { return s.filter.Run(ctx) })
	components.Go(func() error { return s.network.Run(ctx, s.log) })
	if err := s.startServices(ctx, clients, components); err != nil {
		return err
	}
	ready, err := s.startNode(ctx, clients, components)
	if err != nil {
		return err
	}
	clients.informers.Start(ctx.Done())
	if s.images != nil {
		components.Go(func() error {
			if err := s.importQuickstart(ctx); err != nil && ctx.Err() == nil {
				s.log.Warn("The quickstart image is missing", "err", err)
			}
			return nil
		})
	}
	s.config.Progress(s.waitingFor())
	return s.await(ctx, ready)
}

// await waits until done is closed, or until it is known that this needs something of the user. On a
// full disk a cluster runs and answers reads; CNI plugins may have to be installed by it. It goes on
// by itself when it has what it needs.
func (s *server) await(ctx context.Context, done <-chan struct{}) error {
	ticks := time.NewTicker(time.Second)
	defer ticks.Stop()
	for {
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-ticks.C:
			if s.problem(ctx) != nil {
				return nil
			}
		}
	}
}

// problem returns what keeps a running cluster from doing its work.
func (s *server) problem(ctx context.Context) error {
	if s.etcd != nil { // nil on a node of another server's cluster
		if err := s.etcd.CheckSpace(); err != nil {
			return err
		}
	}
	if r := s.reporter.Load(); r != nil {
		if err := r.Refused(); err != nil {
			return err
		}
	}
	if s.plugins == nil || s.config.CNI.ConfDir == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pluginTimeout)
	defer cancel()
	if err := s.plugins.Status(ctx); err != nil {
		return fmt.Errorf("pods have no network: %w", err)
	}
	return nil
}

// waitingFor returns the progress message for the wait for a Ready node. It names the server
// and the external runtime that this depends on.
func (s *server) waitingFor() string {
	what := "Waiting for the node to become Ready"
	if s.member != nil {
		what += ", by the server at " + s.cluster.Server
	}
	if s.config.CRISocket != "" {
		what += ", on the container runtime at " + s.config.CRISocket
	}
	return what
}

func (s *server) startScheduler(ctx context.Context, shared informer.Factory, components *errgroup.Group) error {
	clients, err := newKubeClients(ctx, schedulerProgram, s.api.LoopbackConfig(), shared, s.api.EventCreator())
	if err != nil {
		return err
	}
	binder, err := volumes.New(clients.client, clients.informers)
	if err != nil {
		return err
	}
	allocator, err := devices.New(ctx, clients.client, clients.informers)
	if err != nil {
		return err
	}
	sched, err := scheduler.New(scheduler.Config{
		Client: clients.client, Informers: clients.informers, Recorder: clients.recorder(scheduler.Name, ""), Clock: clients.clock, Volumes: binder, Devices: allocator,
		Bind: s.api.Binder(),
	})
	if err != nil {
		return err
	}
	components.Go(func() error {
		s.setPending(pendingPods{sched, informer.Pods(clients.informers).Lister()})
		defer s.setPending(pendingPods{})
		return sched.Run(ctx)
	})
	return nil
}

// nodeRanges configures the ranges of the nodes' pods.
func (s *server) nodeRanges() (c noderange.Config) {
	own := s.cluster.podRanges()
	for i, r := range s.cluster.Ranges.Clusters() {
		c = append(c, noderange.Family{Cluster: r, Bits: func(pods int) int { return podnet.NodeBits(r, pods) }, Reserved: own[i]})
	}
	return c
}

func (s *server) startControllers(ctx context.Context, shared informer.Factory, components *errgroup.Group) error {
	clients, err := newKubeClients(ctx, controllerProgram, s.api.LoopbackConfig(), shared, s.api.EventCreator())
	if err != nil {
		return err
	}
	objects, err := metadata.NewForConfig(clients.config)
	if err != nil {
		return err
	}
	loops, err := controllers.All(controllers.Deps{
		Client: clients.client, Metadata: objects, Informers: clients.informers, Clock: clients.clock, CA: s.credentials.authority.CertPEM(),
		Recorder: func(component string) record.EventRecorder { return clients.recorder(component, "") },
		Signer:   s.credentials.authority,
		Nodes:    s.nodeRanges(),
		DNS:      s.cluster.dnsAddrs(),
	})
	if err != nil {
		return err
	}
	if s.config.Controllers != nil {
		if loops, err = selectControllers(s.config.Controllers, loops); err != nil {
			return err
		}
	}
	if s.cluster.Etcd == nil && !s.config.APIOnly {
		components.Go(func() error { return s.removeMembers(ctx, shared) })
	}
	for _, loop := range loops {
		components.Go(func() error { return loop.Run(ctx) })
	}
	return nil
}
