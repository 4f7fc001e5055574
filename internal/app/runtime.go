package app

import (
	"context"
	"fmt"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/app/adapter"
	"github.com/proa-project/proa/internal/cluster/binaries"
	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/localnode"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/version"
	"github.com/proa-project/proa/internal/runtime/cri"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/runtime/keeper/supervisor"
)

func (s *system) startRuntimeAlone(ctx context.Context, components *errgroup.Group) error {
	var g errgroup.Group
	g.Go(s.openNetwork)
	g.Go(func() error { return s.openRuntime(ctx) })
	if err := g.Wait(); err != nil {
		return err
	}
	listening := make(chan struct{})
	if _, _, err := s.serveRuntime(ctx, components, func() { close(listening) }); err != nil {
		return err
	}
	select {
	case <-listening:
	case <-ctx.Done():
		return ctx.Err()
	}
	s.started(ctx, components)
	return nil
}

// serveRuntime creates the built-in container runtime and serves it on its sockets. openRuntime and openNetwork must
// have run. It calls listening, which may be nil, when clients can connect.
func (s *system) serveRuntime(ctx context.Context, components *errgroup.Group, listening func()) (*cri.Service, *images.CRIServer, error) {
	handlers, err := config.RuntimeHandlers(s.config.NodeFiles().Runtimes())
	if err != nil {
		return nil, nil, err
	}
	libcontainer, err := config.LibcontainerOnly(s.config.NodeFiles().Runtimes())
	if err != nil {
		return nil, nil, err
	}
	service, err := cri.New(ctx, cri.Config{
		Keeper: s.containers.keeper.get(), Images: adapter.Images{Store: s.containers.images.get()}, Network: s.runtimeNetwork(),
		StateDir: filepath.Join(s.layout.Run, "cri"), ContainersDir: filepath.Join(s.layout.Run, "containers"),
		LayersDir: s.containers.images.get().ContainersDir(), Handlers: handlers, Libcontainer: libcontainer,
		CgroupParent: s.layout.Cgroup() + "/cri", Version: version.Proa, Log: s.log,
	})
	if err != nil {
		return nil, nil, err
	}
	s.containers.service.set(service)
	components.Go(func() error { s.network.plugins.get().Recover(ctx); return nil })
	store := images.NewCRIServer(s.containers.images.get())
	components.Go(func() error { return service.Serve(ctx, s.layout.CRI(), store, listening) })
	components.Go(func() error { return images.Serve(ctx, s.containers.images.get(), s.layout.ImagesSocket()) })
	return service, store, nil
}

// openRuntime starts the keeper and opens the image store, on which the built-in container
// runtime is based.
func (s *system) openRuntime(ctx context.Context) error {
	var g errgroup.Group
	g.Go(func() error {
		dir, err := binaries.Dir(s.layout)
		if err != nil {
			return err
		}
		if err = s.containers.keeper.fill(supervisor.Open(ctx, s.layout, dir)); err != nil {
			return err
		}
		v, err := s.containers.keeper.get().Version(ctx)
		if err != nil {
			return fmt.Errorf("keeper: %w", err)
		}
		s.containers.keeperPID.Store(int64(v.PID))
		return nil
	})
	g.Go(func() (err error) {
		err = s.containers.images.fill(images.Open(ctx, s.imageStoreConfig()))
		if err != nil {
			return err
		}
		if err := s.containers.images.get().Follow(ctx); err != nil && ctx.Err() == nil {
			s.log.Warn("Failed to get the server's imported images", "err", err)
		}
		err = s.containers.images.get().ImportDir(ctx, s.layout.ImageArchives(), func(name string) { s.config.Progress("Importing images from " + name) })
		if err != nil && ctx.Err() == nil {
			s.log.Warn("Failed to import images from an archive", "err", err)
		}
		return ctx.Err()
	})
	return g.Wait()
}

func (s *system) imageStoreConfig() images.Config {
	c := images.Config{
		Root: s.layout.Images(), Cache: datadir.ImageCache(), RegistriesConfigPath: s.config.NodeFiles().Registries(), Proxy: s.proxy.Effective, Log: s.log,
		NotifyFollowers: func(ctx context.Context) error { return localnode.ShareImages(ctx, s.layout) },
	}
	if s.enclave != nil {
		c.Dialer = s.enclave.HostDialer()
	}
	if s.config.IsLocalNode() {
		c.Leader = s.config.Owner.ImagesSocket()
	}
	return c
}

// superviseKeeper restarts the keeper whenever it exits, until ctx is cancelled.
func (s *system) superviseKeeper(ctx context.Context) error {
	dir, err := binaries.Dir(s.layout)
	if err != nil {
		return err
	}
	supervisor.Run(ctx, s.layout, dir, func(pid int) { s.containers.keeperPID.Store(int64(pid)) }, s.log)
	return nil
}
