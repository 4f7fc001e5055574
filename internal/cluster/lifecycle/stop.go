package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/proa-project/proa/internal/cluster/cleanup"
	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/service"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// Stop stops the cluster's unit, server and containers, and removes its kernel state. With purge,
// it also deletes the data directory.
func Stop(ctx context.Context, l layout.Layout, purge bool) error {
	if err := errors.Join(service.Stop(ctx, l), stopServer(ctx, l)); err != nil {
		return err
	}
	return cleanup.Run(ctx, l, purge)
}

// stopTimeout bounds the wait for the server to exit. It is generous because an emulated
// host is up to 30 times slower than a real one.
const stopTimeout = 5 * time.Minute

// stopServer stops the server, if one runs, and waits until it has exited.
func stopServer(ctx context.Context, l layout.Layout) error {
	client := control.Dial(l.Control())
	err := client.Stop(ctx)
	if errors.Is(err, control.ErrNotRunning) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("stop the server: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	for {
		status, err := client.Status(ctx)
		if errors.Is(err, control.ErrNotRunning) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the server (PID %d) does not stop; see %s", status.PID, l.ServerLog())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// Leave removes a server from a highly available cluster. If it cannot, it prints how to do that
// from another server.
func Leave(ctx context.Context, progress io.Writer, l layout.Layout) {
	client := control.Dial(l.Control())
	status, err := client.Status(ctx)
	if err == nil && status.Ready && len(status.Servers) < 2 {
		return
	}
	if err != nil || !status.Ready {
		if fspath.Exists(filepath.Join(l.PKI(), "etcd-ca.key")) {
			fmt.Fprintf(progress, "If the cluster has other servers, they still count this one: run `kubectl delete node %s` there\n", cmp.Or(config.PeekCluster(l).Node, "NODE"))
		}
		return
	}
	if err := client.Leave(ctx); err != nil {
		fmt.Fprintf(progress, "The other servers still count this one: run `kubectl delete node %s` there (%v)\n", status.Node, err)
	}
}
