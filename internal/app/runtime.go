package app

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/app/adapter"
	"github.com/proa-project/proa/internal/cluster/access/imagestore"
	"github.com/proa-project/proa/internal/cluster/operation/gateway"
	"github.com/proa-project/proa/internal/cluster/operation/localnode"
	"github.com/proa-project/proa/internal/cluster/server/binaries"
	nodecri "github.com/proa-project/proa/internal/node/cri"
	"github.com/proa-project/proa/internal/node/kubelet"
	"github.com/proa-project/proa/internal/runtime/builtin"
	"github.com/proa-project/proa/internal/runtime/images"
)

func (s *system) startRuntimeAlone(ctx context.Context, components *errgroup.Group) error {
	if err := s.open(ctx); err != nil {
		return err
	}
	listening := make(chan struct{})
	if _, err := s.runtime.Serve(ctx, components, s.runtimeNetwork(), func() { close(listening) }); err != nil {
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

func (s *system) openRuntime(ctx context.Context) error {
	c := images.Config{
		Root: s.layout.Images(), Cache: imagestore.Cache(), RegistriesConfigPath: s.config.NodeFiles().Registries(),
		Proxy: s.proxy.Effective, Log: s.log,
		Dialer: s.hostDialer(), OtherLocalhost: gateway.ClientLocalhost(),
		NotifyFollowers: func(ctx context.Context) error { return localnode.ShareImages(ctx, s.layout) },
	}
	if s.config.IsLocalNode() {
		c.Leader = s.config.Owner.ImagesSocket()
	}
	err := s.runtime.Open(ctx, builtin.Config{
		Layout: s.layout, Images: c, RuntimesFile: s.config.NodeFiles().Runtimes(), Binaries: binaries.Dir, Progress: s.hooks.Progress, Log: s.log,
		Syscalls: s.observers.syscalls, DeviceOwnership: s.config.Node.DeviceOwnership, Reserve: s.reserve,
	})
	if err != nil {
		return err
	}
	s.runtime.Images.SetReserve(s.reserve)
	return s.openMachine() // after the runtime has prepared the root cgroup
}

// startNodeRuntime starts the built-in container runtime or connects to an external one.
func (s *system) startNodeRuntime(ctx context.Context, components *errgroup.Group) (kubelet.Runtime, error) {
	if !s.builtInRuntime() {
		if err := s.openMachine(); err != nil {
			return kubelet.Runtime{}, err
		}
		runtime, err := kubelet.DialRuntime(ctx, s.node.criSocket, s.layout.Data)
		if err == nil {
			runtime.Containers = s.connectExternalRuntime(ctx, components, runtime.Containers)
		}
		return runtime, err
	}
	s.provideNodePlugin(ctx, components) // before the runtime attaches or detaches a pod
	store, err := s.runtime.Serve(ctx, components, s.nodeNetwork(), nil)
	if err != nil {
		return kubelet.Runtime{}, err
	}
	service := s.runtime.Service()
	attached, err := adapter.AttachedPods(ctx, service)
	if err != nil {
		return kubelet.Runtime{}, err
	}
	s.network.get().StartPolicies(ctx, components, attached)
	return kubelet.Runtime{
		Containers: nodecri.InProcess(service), Images: store, ImagesDir: s.layout.Images, Streams: service.Streams(),
		PullProgress: s.runtime.PullProgress, CgroupMetrics: service.CgroupMetrics, PruneCache: s.runtime.Images.PruneCache,
		PruneRegistry: func(ctx context.Context) { s.registry.get().Reclaim(ctx) },
	}, nil
}
