package app

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/cluster/isolation/enclave"
	"github.com/proa-project/proa/internal/cluster/server/safemode"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/controlplane/controllers"
	"github.com/proa-project/proa/internal/controlplane/membership"
	"github.com/proa-project/proa/internal/sys/logging"
	"github.com/proa-project/proa/internal/sys/memory"
	"github.com/proa-project/proa/internal/sys/process"
	"github.com/proa-project/proa/internal/sys/wallclock"
	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/restorer/staging"
)

// Run runs a server or an agent until ctx is cancelled or a component fails.
func Run(ctx context.Context, c config.Config, hooks config.Hooks) error {
	return run(ctx, c, hooks, roleOf)
}

// RunRuntime runs only the container runtime, for another node agent, crictl or critest.
func RunRuntime(ctx context.Context, c config.Config, hooks config.Hooks) error {
	return run(ctx, c, hooks, func(config.Config, config.Cluster) Role { return RoleRuntime })
}

func run(ctx context.Context, c config.Config, hooks config.Hooks, role func(config.Config, config.Cluster) Role) error {
	if os.Geteuid() != 0 && !c.APIOnly {
		return errors.New("proa creates namespaces and mounts: run it as root (sudo)")
	}
	layout.ResetUmask()
	if err := c.Layout.Make(); err != nil {
		return err
	}
	if err := errors.Join(logging.SetUp(c.Layout.ServerLog()), c.CheckPaths()); err != nil {
		return err
	}
	memory.SetLimit()
	registerProcessMetrics()
	unlock, err := host.Lock(ctx, c.Layout)
	if err != nil {
		return err
	}
	defer unlock()
	hooks.Sockets.Inherit(ctx)
	if err := staging.Resume(c.Layout); err != nil {
		return err
	}
	if err := host.OpenTransient(c.Layout); err != nil {
		return err
	}
	defer persist.Publish(c.Layout, c.Settings)()
	if err := host.StorePlan(c.Layout, c.Plan); err != nil {
		if c.Plan.Lifetime == plan.Ephemeral { // commands can derive only the plan of a persistent cluster
			return err
		}
		slog.Warn("Failed to store the cluster's plan", "err", err)
	}
	if hooks.Locked != nil {
		if err := hooks.Locked(); err != nil {
			return err
		}
	}
	s := &system{config: c, hooks: hooks, layout: c.Layout, log: slog.Default(), clusterFile: config.ClusterFile{Path: c.Layout.Cluster()}}
	s.began = time.Now()
	s.hooks.Progress = func(stage string) {
		s.progress.SetStage(stage)
		hooks.Progress(stage)
	}
	if s.cluster, err = host.Open(c); err != nil {
		return err
	}
	if err := s.checkBindAddress(); err != nil {
		return err
	}
	s.role = role(c, s.cluster)
	// Not an error as in `proa join`, because a container or a service passes its token at every restart.
	if s.role == RoleAgent && hasServerToken(c) {
		s.log.Warn("The token is for a server, but this node is an agent and stays one. To make it a server, remove it and join again")
	}
	s.openObservers()
	if s.proxy, err = host.SetUpProxy(c.NodeFiles(), c.Join.Server, s.cluster); err != nil {
		return err
	}
	if s.enclave, err = enclave.Current(c.Layout); err != nil {
		return err
	}
	if err := s.exposeToHost(); err != nil {
		return err
	}
	if err := s.openSafeMode(); err != nil {
		return err
	}
	defer s.safeMode.Close()
	return s.run(ctx)
}

// shutdownLimit bounds the wait for cancelled components. One that hangs would hold the data directory's lock, so that no
// new server could start. It is generous because an emulated host is up to 30 times slower than a real one.
const shutdownLimit = 2 * time.Minute

func (s *system) run(signalled context.Context) error {
	// The components outlive a signal, because pods need DNS and Services while a host shutdown stops them.
	ctx, stop := context.WithCancel(context.WithoutCancel(signalled))
	defer stop()
	components, ctx := errgroup.WithContext(ctx)
	pods := s.newPodStop(ctx, stop)
	components.Go(func() error { pods.exitAfter(signalled); return nil })
	s.inheritDNS(ctx)
	defer func() { s.dnsSockets().Close() }()
	if s.enclave != nil {
		components.Go(func() error { return s.enclave.Serve(ctx, s.log) })
		// The relay outlasts the components, because a stopping DNS server still forwards queries.
		relaying, stopRelay := context.WithCancel(context.WithoutCancel(ctx))
		defer stopRelay()
		go func() { s.enclave.RelayResolvers(relaying, s.dnsSockets().Listen, s.log) }()
	}
	components.Go(func() error {
		wallclock.System.Watch(ctx, func(jump time.Duration) {
			s.log.Info("The host resumed or its clock was set", "jump", jump.Round(time.Second))
		})
		return nil
	})
	go func() { // nothing waits for it, because the volumes may be on a file server that hangs
		if err := userdata.Adopt(append(host.LocalNodes(s.layout), s.layout)...); err != nil {
			s.log.Warn("Failed to record the use of volumes outside the data directory", "err", err)
		}
	}()
	mux := s.controlRoutes()
	control.HandleStopPods(mux, pods.request)
	control.HandleWithdraw(mux, pods.withdrawOnRequest)
	control.HandleBriefStatus(mux, s.statusWithoutProblem)
	components.Go(func() error { return control.Serve(ctx, s.layout.Control(), mux, s.status, stop) })

	err := s.start(ctx, components)
	if err != nil {
		stop()
	}
	failure := process.ExitIfStuck(ctx, shutdownLimit, components.Wait)
	pods.finish()
	defer s.close()
	// If a failing component cancelled startup, report that failure instead of the cancellation.
	if err == nil || errors.Is(err, context.Canceled) {
		err = failure
	}
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return s.afterFailure(context.WithoutCancel(ctx), err)
}

// open concurrently opens the components that do not depend on the API server: etcd, certificates, network and
// container runtime. It skips any that this process's role does not use.
func (s *system) open(ctx context.Context) error {
	if s.role.hasNode() {
		if err := s.listenKubelet(); err != nil {
			return err
		}
	}
	var g errgroup.Group
	if s.role.hasControlPlane() {
		g.Go(func() error { return s.openEtcd(ctx) })
		g.Go(s.issueCerts)
	}
	if s.role.runsContainers() {
		g.Go(s.openNetwork)
	}
	if s.builtInRuntime() {
		g.Go(func() error { return s.openRuntime(ctx) })
	}
	if err := g.Wait(); err != nil || !s.role.hasControlPlane() {
		return err
	}
	return membership.IdentifyStore(ctx, s.controlPlane.etcd.get(), s.layout, &s.cluster)
}

// start starts the components that s.role selects, and returns when they are ready.
func (s *system) start(ctx context.Context, components *errgroup.Group) error {
	components.Go(func() error { memory.RelaxGC(ctx); return nil })
	switch s.role {
	case RoleAPIOnly:
		return s.startAPIOnly(ctx, components)
	case RoleRuntime:
		return s.startRuntimeAlone(ctx, components)
	}
	began := time.Now()
	if err := s.readSettings(); err != nil {
		return err
	}
	if s.role == RoleAgent {
		return s.startAgent(ctx, components)
	}
	return s.startServer(ctx, components, began)
}

// started reports readiness and starts the background tasks.
func (s *system) started(ctx context.Context, components *errgroup.Group) {
	if s.role.hasControlPlane() && s.controlPlane.writeKubeconfig() != nil {
		return // the error stops the components
	}
	s.progress.SetReady()
	s.hooks.Ready()
	components.Go(func() error {
		if err := memory.Reclaim(ctx); err != nil {
			s.log.Warn("Failed to release unused memory", "err", err)
		}
		return nil
	})
	if s.builtInRuntime() {
		components.Go(func() error { return s.runtime.SuperviseKeeper(ctx) })
		components.Go(func() error { s.runtime.Service().PrepareSeccomp(ctx); return nil })
	}
	if s.role.hasControlPlane() {
		s.maintainControlPlane(ctx, components)
	}
}

// close closes the runtime and etcd, if startup has opened them. All components must have returned.
func (s *system) close() {
	failed := []error{s.runtime.Close()}
	if store := s.controlPlane.etcd.get(); store != nil {
		failed = append(failed, store.Close())
	}
	if err := errors.Join(failed...); err != nil {
		s.log.Warn("Closing a component failed", "err", err)
	}
}

// openSafeMode checks whether the previous run crashed, and starts enforcing this run's memory limit.
func (s *system) openSafeMode() error {
	limit, err := memory.ProcessLimit()
	if err != nil {
		return err
	}
	if s.role.runsContainers() {
		memory.AdjustOOMScore()
	}
	s.safeMode = safemode.Open(safemode.Config{Dir: s.layout.Run, MemoryLimit: limit, Controller: controllers.NameOf, Log: s.log})
	return nil
}
