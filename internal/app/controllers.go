package app

import (
	"context"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/cluster/safemode"
	"github.com/proa-project/proa/internal/controlplane/controllers"
	"github.com/proa-project/proa/internal/controlplane/membership/election"
	"github.com/proa-project/proa/internal/controlplane/membership/etcdmember"
	"github.com/proa-project/proa/internal/controlplane/scheduler"
	"github.com/proa-project/proa/internal/controlplane/scheduler/devices"
	"github.com/proa-project/proa/internal/controlplane/scheduler/volumes"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/network/podrange"
)

// leaseWork maps each leader election Lease to the name of its component in safe mode.
var leaseWork = map[string]string{schedulerName: safemode.Scheduler, controllerManagerName: safemode.Controllers}

// elect runs a component while this server holds the named Lease. start creates the component with dedicated informers
// and starts it in the group.
func (s *system) elect(ctx context.Context, components *errgroup.Group, lease string, start election.StartFunc) error {
	client, err := kubernetes.NewForConfig(s.controlPlane.api.get().LoopbackConfig())
	if err != nil {
		return err
	}
	components.Go(func() error {
		alive, _ := s.controlPlane.servers.get().Servers()
		s.safeMode.AwaitCandidacy(ctx, leaseWork[lease], len(alive) > 1)
		return s.controlPlane.elections.get().Run(ctx, client, s.controlPlane.api.get().Informers(), lease, start)
	})
	return nil
}

func (s *system) startScheduler(ctx context.Context, shared informer.Factory, components *errgroup.Group) error {
	clients, err := newKubeClients(ctx, schedulerName, s.controlPlane.api.get().LoopbackConfig(), shared)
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
	})
	if err != nil {
		return err
	}
	components.Go(func() error {
		s.controlPlane.pending.Set(sched, informer.Pods(clients.informers).Lister())
		defer s.controlPlane.pending.Set(nil, nil)
		return sched.Run(ctx)
	})
	return nil
}

func (s *system) startControllers(ctx context.Context, shared informer.Factory, components *errgroup.Group) error {
	clients, err := newKubeClients(ctx, controllerManagerName, s.controlPlane.api.get().LoopbackConfig(), shared)
	if err != nil {
		return err
	}
	objects, err := metadata.NewForConfig(clients.config)
	if err != nil {
		return err
	}
	loops, err := controllers.All(controllers.Deps{
		Client: clients.client, Metadata: objects, Informers: clients.informers, Clock: clients.clock, CA: s.controlPlane.credentials.get(),
		Recorder: func(component string) record.EventRecorder { return clients.recorder(component, "") },
		Signer:   nodeSigner{s.controlPlane.credentials.get(), s.addedRanges},
		Nodes:    podrange.Node{Cluster: s.cluster}.Allocation(),
		DNS:      s.cluster.DNSAddrs(),
	})
	if err != nil {
		return err
	}
	if s.config.Controllers != nil {
		if loops, err = controllers.Select(s.config.Controllers, loops); err != nil {
			return err
		}
	}
	if s.cluster.Etcd == nil && s.role != RoleAPIOnly {
		components.Go(func() error {
			return etcdmember.RemoveDeleted(ctx, s.controlPlane.etcd.get(), s.controlPlane.servers.get(), shared, s.log)
		})
	}
	for _, loop := range loops {
		s.runPausable(ctx, components, controllers.NameOf(loop.Name), loop.Run)
	}
	return nil
}
