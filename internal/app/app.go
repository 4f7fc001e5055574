package app

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/cluster/backup"
	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/host"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/logging"
	"github.com/proa-project/proa/internal/sys/memory"
)

// Run runs a server or an agent until ctx is cancelled or a component fails.
func Run(ctx context.Context, c config.Config) error { return run(ctx, c, roleOf) }

// RunRuntime runs only the container runtime, for another node agent, crictl or critest.
func RunRuntime(ctx context.Context, c config.Config) error {
	return run(ctx, c, func(config.Config, config.Cluster) Role { return RoleRuntime })
}

func run(ctx context.Context, c config.Config, role func(config.Config, config.Cluster) Role) error {
	if os.Geteuid() != 0 && !c.APIOnly {
		return errors.New("proa creates namespaces and mounts: run it as root (sudo)")
	}
	layout.ResetUmask()
	if err := errors.Join(c.Layout.Make(), logging.SetUp(c.Layout.ServerLog())); err != nil {
		return err
	}
	memory.SetLimit()
	registerProcessMetrics()
	unlock, err := host.Lock(ctx, c.Layout)
	if err != nil {
		return err
	}
	defer unlock()
	if err := backup.Resume(c.Layout); err != nil {
		return err
	}
	s := &system{config: c, layout: c.Layout, log: slog.Default(), clusterFile: config.ClusterFile{Path: c.Layout.Cluster()}}
	s.config.Progress = func(stage string) {
		s.progress.setStage(stage)
		c.Progress(stage)
	}
	if s.cluster, err = host.Open(c); err != nil {
		return err
	}
	s.role = role(c, s.cluster)
	if s.proxy, err = host.SetUpProxy(c, s.cluster); err != nil {
		return err
	}
	if err := s.openSafeMode(); err != nil {
		return err
	}
	defer s.safeMode.Close()
	return s.run(ctx)
}

func (s *system) run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	components, ctx := errgroup.WithContext(ctx)
	s.serveEnclave(ctx, components)
	mux := s.controlRoutes()
	components.Go(func() error { return control.Serve(ctx, s.layout.Control(), mux, s.statusWithSafeMode, stop) })

	err := s.start(ctx, components)
	if err != nil {
		stop()
	}
	failure := components.Wait()
	s.stopPods(context.WithoutCancel(ctx))
	s.close()
	if err == nil || errors.Is(err, context.Canceled) { // a failing component cancels startup
		err = failure
	}
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// start starts the components of the role and returns when they are ready.
func (s *system) start(ctx context.Context, components *errgroup.Group) error {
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
	s.progress.setReady()
	s.config.Ready()
	components.Go(func() error {
		if err := reclaimMemory(ctx); err != nil {
			s.log.Warn("Failed to release unused memory", "err", err)
		}
		return nil
	})
	if s.builtInRuntime() {
		components.Go(func() error { return s.superviseKeeper(ctx) })
	}
	if s.role.hasControlPlane() {
		s.maintainControlPlane(ctx, components)
	}
}

// close closes whatever startup has opened. All components must have returned.
func (s *system) close() {
	var failed []error
	if service := s.containers.service.get(); service != nil {
		failed = append(failed, service.Close())
	}
	if store := s.containers.images.get(); store != nil {
		failed = append(failed, store.Close())
	}
	if client := s.containers.keeper.get(); client != nil {
		failed = append(failed, client.Close())
	}
	if store := s.controlPlane.etcd.get(); store != nil {
		failed = append(failed, store.Close())
	}
	if err := errors.Join(failed...); err != nil {
		s.log.Warn("Closing a component failed", "err", err)
	}
}

// settleTime is how long the components stay busy after the node is Ready, filling caches and producing garbage.
const settleTime = 3 * time.Second

// reclaimMemory returns unused memory to the kernel, immediately after the start and then
// whenever the process is idle, until ctx is cancelled.
func reclaimMemory(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-time.After(settleTime):
		return memory.Run(ctx, memory.DefaultPolicy())
	}
}
