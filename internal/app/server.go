package app

import (
	"context"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/cluster/binaries"
	"github.com/proa-project/proa/internal/cluster/safemode"
	"github.com/proa-project/proa/internal/controlplane/addons"
	"github.com/proa-project/proa/internal/controlplane/membership/discovery"
	"github.com/proa-project/proa/internal/controlplane/membership/etcdmember"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
)

// startServer starts the control plane and a node, and returns when the node is Ready.
func (s *system) startServer(ctx context.Context, components *errgroup.Group, began time.Time) error {
	if s.role == RoleJoinedServer && s.cluster.Server != "" { // joining clears Server
		return s.joinAndStartServer(ctx, components, began)
	}
	if err := s.openSharedState(ctx, components); err != nil {
		return err
	}
	if !s.cluster.Pods.IsValid() && !s.cluster.RanBefore(s.layout) {
		s.cluster.SetPodRanges(s.podRange().Initial()) // saved by etcdmember.Identify
	}
	if err := s.prepare(ctx); err != nil {
		return err
	}
	s.log.Info("Prepared", "after", time.Since(began))
	if err := s.startAPI(ctx, components); err != nil {
		return err
	}
	s.log.Info("API server is ready", "after", time.Since(began))
	if err := s.startComponents(ctx, components); err != nil {
		return err
	}
	s.log.Info("Node is ready", "after", time.Since(began))
	if err := s.await(ctx, s.controlPlane.api.get().Bootstrapped()); err != nil { // usually done already
		return err
	}
	if err := s.takePart(ctx, components); err != nil {
		return err
	}
	if err := s.startLocalNodes(ctx, components); err != nil {
		return err
	}
	s.started(ctx, components)
	return nil
}

// prepare concurrently opens everything that does not need the API server.
func (s *system) prepare(ctx context.Context) error {
	s.config.Progress("Starting etcd, the keeper and the image store")
	if err := s.listenKubelet(); err != nil {
		return err
	}

	var g errgroup.Group
	g.Go(func() error { return s.openEtcd(ctx) })
	g.Go(s.issueCerts)
	g.Go(s.openNetwork)
	if s.builtInRuntime() {
		g.Go(func() error { return s.openRuntime(ctx) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return etcdmember.Identify(ctx, s.controlPlane.etcd.get(), s.layout, &s.cluster)
}

// startComponents starts the scheduler, the controllers and the node, and returns when the
// node is Ready.
func (s *system) startComponents(ctx context.Context, components *errgroup.Group) error {
	if err := s.elect(ctx, components, schedulerName, s.startScheduler); err != nil {
		return err
	}
	if err := s.elect(ctx, components, controllerManagerName, s.startControllers); err != nil {
		return err
	}
	clients, err := newKubeClients(ctx, kubeletName, s.controlPlane.api.get().LoopbackConfig(), s.controlPlane.api.get().Informers())
	if err != nil {
		return err
	}
	runAddons, err := s.addons()
	if err != nil {
		return err
	}
	s.runPausable(ctx, components, safemode.Addons, runAddons)
	keep := func(addrs []string) error { return join.KeepServers(s.layout.Node(), addrs) }
	if err := discovery.Follow(ctx, clients.informers, components, strconv.Itoa(s.cluster.APIPort), keep, s.log); err != nil {
		return err
	}
	return s.startNodeComponents(ctx, clients, components)
}

// addons returns the component that applies the built-in addons and the manifests in the addons directory.
func (s *system) addons() (func(context.Context) error, error) {
	applier, err := addons.NewApplier(s.controlPlane.api.get().LoopbackConfig())
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		addons.Builtin{Names: s.config.Addons, Dir: s.layout.Addons(), GatewayAPI: binaries.GatewayAPI, Applier: applier, Log: s.log}.Sync(ctx)
		return (&addons.Directory{Dir: s.layout.Addons(), Apply: applier.Apply, Log: s.log}).Run(ctx)
	}, nil
}
