package app

import (
	"context"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/cluster/safemode"
	"github.com/proa-project/proa/internal/controlplane/controllers"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/controlplane/membership/election"
	"github.com/proa-project/proa/internal/controlplane/membership/etcdmember"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/kubeclient"
	"github.com/proa-project/proa/internal/network/podrange"
)

// leaseWork maps the name of a leader election Lease to the name of the corresponding component in package safemode.
var leaseWork = map[string]string{kubeclient.Scheduler: safemode.Scheduler, kubeclient.ControllerManager: safemode.Controllers}

// elect runs a component while this server holds the named Lease. The start function creates the component with
// dedicated informers and starts it in the group.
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
	return s.controlPlane.scheduler.Start(ctx, s.controlPlane.api.get().LoopbackConfig(), shared, components)
}

func (s *system) startControllers(ctx context.Context, shared informer.Factory, components *errgroup.Group) error {
	clients, err := kubeclient.New(ctx, kubeclient.ControllerManager, s.controlPlane.api.get().LoopbackConfig(), shared)
	if err != nil {
		return err
	}
	objects, err := metadata.NewForConfig(clients.Config)
	if err != nil {
		return err
	}
	loops, err := controllers.All(controllers.Deps{
		Client: clients.Client, Metadata: objects, Informers: clients.Informers, Clock: clients.Clock, CA: s.controlPlane.credentials.get(),
		Recorder: func(component string) record.EventRecorder { return clients.Recorder(component, "") },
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
		s.safeMode.Go(ctx, components, controllers.NameOf(loop.Name), loop.Run)
	}
	return nil
}

// nodeSigner signs node certificates. It extends the allowed node addresses with the pod CIDRs that were added after
// the cluster was created.
type nodeSigner struct {
	*credentials.Set
	added func() []netip.Prefix
}

func (n nodeSigner) NodeRanges() []netip.Prefix { return slices.Concat(n.Set.NodeRanges(), n.added()) }
