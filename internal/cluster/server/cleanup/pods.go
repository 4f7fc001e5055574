package cleanup

import (
	"context"
	"errors"
	"log/slog"
	"net"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/cluster/isolation/enclave"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/network/floating"
	"github.com/proa-project/proa/internal/node"
	nodecri "github.com/proa-project/proa/internal/node/cri"
	"github.com/proa-project/proa/internal/node/podstop"
	"github.com/proa-project/proa/internal/node/quiesce"
	"github.com/proa-project/proa/internal/runtime/builtin"
	"github.com/proa-project/proa/internal/runtime/cri"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// StopPods gracefully stops the pods that an exited server and its local nodes have left running. A pod that it cannot
// stop is left to Run.
func StopPods(ctx context.Context, l layout.Layout, wait control.PodWait) error {
	unlock, err := host.Lock(ctx, l)
	if err != nil {
		return err
	}
	defer unlock()
	thawPods(l)
	floating.HandOver(ctx, l)

	var nodes errgroup.Group
	for _, local := range host.LocalNodes(l) {
		nodes.Go(func() error { return StopPods(ctx, local, wait) })
	}
	options := podstop.Options{
		Hurry: wait.Hurry, Waiting: func(pods []string) { wait.Pending.Set(l.Data, pods) },
		Unfinished: func(what string) { wait.Pending.GiveUp(what) },
	}
	err = withRuntime(ctx, l, func(ctx context.Context, runtime nodecri.Runtime) error {
		quiesce.StopRemains(ctx, l.Run, runtime, slog.Default())
		return node.Remains{DataDir: l.Data, Runtime: runtime, Dial: podDialer(l), Log: slog.Default()}.StopPods(ctx, options)
	})
	if err != nil && ctx.Err() == nil {
		slog.Warn("Failed to stop the pods gracefully", "err", err)
	}
	return errors.Join(nodes.Wait(), ctx.Err())
}

// thawPods resumes the pods that a killed backup has left frozen, which react to no signal.
func thawPods(l layout.Layout) {
	if err := quiesce.Thaw(l.Run); err != nil {
		slog.Warn("Failed to thaw the pods of an interrupted backup", "err", err)
	}
}

// withRuntime calls use with the node's container runtime, unless that cannot have running containers.
func withRuntime(ctx context.Context, l layout.Layout, use func(context.Context, nodecri.Runtime) error) error {
	if socket := config.PeekCluster(l).Runtime; socket != "" && fspath.Exists(l.Run) {
		external, err := nodecri.Dial(socket)
		if err != nil {
			return err
		}
		defer external.Close()
		return use(ctx, external)
	}
	return builtin.WithRemains(ctx, l, func(ctx context.Context, s *cri.Service) error { return use(ctx, nodecri.InProcess(s)) })
}

// podDialer returns a function that connects from the node's own network namespace, or nil if it has none.
func podDialer(l layout.Layout) func(ctx context.Context, network, address string) (net.Conn, error) {
	e, err := enclave.Open(l)
	if err != nil {
		return nil
	}
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = e.Do(func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
}
