package app

import (
	"context"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/controlplane/addons"
	"github.com/proa-project/proa/internal/controlplane/apiserver/core/podspec"
	"github.com/proa-project/proa/internal/controlplane/controllers"
	"github.com/proa-project/proa/internal/controlplane/controllers/nodes"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/controlplane/membership"
	"github.com/proa-project/proa/internal/controlplane/scheduler/leader"
	"github.com/proa-project/proa/internal/controlplane/scheduler/profile"
	"github.com/proa-project/proa/internal/kube/identity"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/kubeclient"
	"github.com/proa-project/proa/internal/network/nodenet"
)

// leaseHolders maps the name of a leader election Lease to its component's name in package safemode, and to its user.
var leaseHolders = map[string]struct {
	work string
	user *identity.Component
}{
	kubeclient.Scheduler:         {safemode.Scheduler, identity.Scheduler()},
	kubeclient.ControllerManager: {safemode.Controllers, identity.ControllerManager()},
}

// elect runs a component while this server holds the named Lease. The start function creates the component with
// dedicated informers and starts it in the group.
func (s *system) elect(ctx context.Context, components *errgroup.Group, lease string, start membership.StartFunc) error {
	holder := leaseHolders[lease]
	client, err := kubernetes.NewForConfig(kubeclient.Named(lease, s.controlPlane.api.get().ComponentConfig(holder.user)))
	if err != nil {
		return err
	}
	components.Go(func() error {
		alive, _ := s.controlPlane.servers.get().Servers()
		s.safeMode.AwaitCandidacy(ctx, holder.work, len(alive) > 1)
		return s.controlPlane.elections.get().Run(ctx, client, s.controlPlane.api.get().Informers(), lease, start)
	})
	return nil
}

func (s *system) controllerDeps(shared informer.Factory) controllers.Deps {
	var domain string
	if s.role.hasNode() {
		domain = s.node.settings.ClusterDomain
	}
	return controllers.Deps{
		API: s.controllerConfig, Informers: shared, Clock: clock.RealClock{}, CA: s.controlPlane.credentials.get(),
		Signer: nodeSigner{s.controlPlane.credentials.get(), s.addedRanges},
		Nodes:  nodenet.PodRange{Cluster: s.cluster}.Allocation(),
		DNS:    s.cluster.DNSAddrs(),

		Storage:         s.controlPlane.api.get(),
		ClusterDomain:   domain,
		NodeGracePeriod: s.config.NodeGracePeriod,
		DefaultTemplate: podspec.DefaultTemplate,

		Shadowed:         s.externalIP().IsValid(),
		RancherLocalPath: s.config.Node.RancherLocalPath,
	}
}

func (s *system) startControllers(ctx context.Context, shared informer.Factory, components *errgroup.Group) error {
	loops, err := controllers.All(ctx, s.controllerDeps(shared))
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
			return membership.RemoveDeletedMembers(ctx, s.controlPlane.etcd.get(), s.controlPlane.servers.get(), shared, s.log)
		})
	}
	if s.hasOffsiteBackups() {
		components.Go(func() error { s.offsiteBackups().Run(ctx); return nil })
	}
	if s.role != RoleAPIOnly && (s.config.Controllers == nil || controllers.Selected(s.config.Controllers, controllers.GVisorClass)) {
		client, err := kubernetes.NewForConfig(s.controlPlane.api.get().LoopbackConfig())
		if err != nil {
			return err
		}
		components.Go(func() error { return nodes.RunGVisorClass(ctx, client, shared, s.log) })
	}
	if s.role != RoleAPIOnly {
		client, err := kubernetes.NewForConfig(s.controlPlane.api.get().LoopbackConfig())
		if err != nil {
			return err
		}
		s.safeMode.Go(ctx, components, safemode.Addons, addons.SpreadIngress(client, shared, s.log))
	}
	// The term ends when the group is empty, and --controllers may have selected no loop.
	components.Go(func() error { <-ctx.Done(); return nil })
	for _, loop := range loops {
		s.safeMode.Go(ctx, components, controllers.NameOf(loop.Name), loop.Run)
	}
	return nil
}

// electScheduler runs the scheduler on the elected server, unless --controllers or the role turns it off.
func (s *system) electScheduler(ctx context.Context, components *errgroup.Group) error {
	if !controllers.SchedulerSelected(s.config.Controllers, s.role != RoleAPIOnly) {
		return nil
	}
	profiles, err := profile.Load(s.config.SchedulerConfig)
	if err != nil {
		return err
	}
	s.controlPlane.api.get().Handle(leader.ResourceMetricsPath, s.controlPlane.scheduler.ResourceMetrics())
	return s.elect(ctx, components, kubeclient.Scheduler, func(ctx context.Context, shared informer.Factory, components *errgroup.Group) error {
		server := s.controlPlane.api.get()
		return s.controlPlane.scheduler.Start(ctx, server.ComponentConfig(identity.Scheduler()), server.API(), profiles, shared, components)
	})
}

// nodeSigner signs node certificates. It extends the allowed node addresses with the pod CIDRs that were added after
// the cluster was created.
type nodeSigner struct {
	*credentials.Set
	added func() []netip.Prefix
}

func (n nodeSigner) NodeRanges() []netip.Prefix { return slices.Concat(n.Set.NodeRanges(), n.added()) }
