package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/proa-project/proa/internal/cluster/operation/service"
	"github.com/proa-project/proa/internal/cluster/server/cleanup"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/internal/sys/process"
)

// stop stops the cluster's systemd unit, server and containers, and removes its kernel state. With purge, it also
// deletes the data directory. With graceful, pods get their grace periods.
func stop(ctx context.Context, l layout.Layout, purge, graceful bool, wait control.PodWait) error {
	defer announceStop(l)()
	if !purge {
		keepSettings(ctx, l)
	}

	if graceful {
		held, release := context.WithCancel(ctx)
		defer release()
		// A server that is dead or hangs leaves its pods to cleanup.StopPods.
		if err := control.Dial(l.Control()).StopPods(held, "", wait); err != nil && ctx.Err() != nil {
			return errors.New("interrupted; the server exits when its pods have stopped. Repeat this command to remove the rest")
		}
	}
	if err := errors.Join(service.Stop(ctx, l), stopServer(ctx, l)); err != nil {
		return err
	}
	if graceful {
		if err := cleanup.StopPods(ctx, l, wait); err != nil {
			return err
		}
	}
	return cleanup.Run(ctx, l, purge)
}

// checkStop returns an error if stop could not remove the mounts and network of the cluster's service.
func checkStop(ctx context.Context, l layout.Layout) error {
	if unit := service.For(l); unit.ManagedElsewhere(ctx) {
		return fmt.Errorf("%s runs the cluster in another mount or network namespace: repeat this command, with absolute paths, after `sudo nsenter --target 1 --mount --net`", unit.Name)
	}
	return nil
}

// stopTimeout bounds the wait for the server to exit. It is generous because an emulated
// host is up to 30 times slower than a real one.
const stopTimeout = 5 * time.Minute

// stopServer stops the server, if one runs, and waits until it has exited.
func stopServer(ctx context.Context, l layout.Layout) error {
	client := control.Dial(l.Control())
	err := client.Stop(ctx)
	if errors.Is(err, control.ErrNotRunning) {
		return stopOwner(ctx, l)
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
		if !pace.Sleep(ctx, 20*time.Millisecond) {
			return fmt.Errorf("the server (PID %d) does not stop; see %s", status.PID, l.ServerLog())
		}
	}
}

// stopOwner stops a server that holds the data directory's lock although its control socket is gone.
func stopOwner(ctx context.Context, l layout.Layout) error {
	pid := host.Owner(l)
	if !isServer(process.Arguments(pid)) {
		return nil // no server holds the lock; if another command does, host.Lock will wait for it
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("stop the server (PID %d): %w", pid, err)
	}
	for host.Owner(l) == pid {
		if !pace.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("the server (PID %d) does not stop; see %s", pid, l.ServerLog())
		}
	}
	return nil
}

// isServer reports whether the arguments are those of a process that runs a node or a runtime.
func isServer(args []string) bool {
	return slices.ContainsFunc(args, func(arg string) bool { return arg == "server" || arg == "agent" || arg == "runtime" })
}
