package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/cluster/access/userconfig"
	"github.com/proa-project/proa/internal/cluster/isolation/rootless"
	"github.com/proa-project/proa/internal/cluster/placement"
	"github.com/proa-project/proa/internal/cluster/server/cleanup"
	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/failure"
	"github.com/proa-project/proa/internal/sys/filelock"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/notice"
)

const (
	// teardownTimeout is how long a sweep waits for another process to delete a cluster.
	teardownTimeout = 30 * time.Second
	parallelSweeps  = 8
)

// SweepEphemeral deletes this user's ephemeral clusters whose servers were killed, and waits for those that are being
// deleted because their caller has exited. Failures are printed, and retried by the next call.
func SweepEphemeral(ctx context.Context, progress notice.Func) {
	entries, _ := os.ReadDir(leaseDir()) // without the directory, there are no leases
	var g errgroup.Group
	g.SetLimit(parallelSweeps)
	for _, e := range entries {
		if id, ok := strings.CutPrefix(e.Name(), leasePrefix); ok && strings.Trim(id, "0123456789abcdef") == "" {
			g.Go(func() error { return sweep(ctx, filepath.Join(leaseDir(), e.Name())) })
		}
	}
	if err := g.Wait(); err != nil && ctx.Err() == nil {
		progress.Warnf("%v", err)
	}
}

func sweep(ctx context.Context, path string) error {
	l, err := openLease(path)
	if err != nil {
		return nil //nolint:nilerr // the cluster is gone, or is another user's
	}
	defer l.file.Close()
	if l.isOutOfReach() {
		return nil
	}
	if l.Caller.hasExited() || l.lockIfAbandoned() {
		return l.takeOver(ctx)
	}
	return nil
}

// dropAbandonedLease removes a lease whose server was killed. A persistent server calls it for its data directory,
// which would otherwise be deleted as the remains of the ephemeral cluster.
func dropAbandonedLease(path, dataDir string) error {
	l, err := openLease(path)
	if err != nil {
		return nil //nolint:nilerr // there is no lease, or it is another user's
	}
	defer l.file.Close()
	if l.Layout.Data == dataDir && l.lockIfAbandoned() {
		return l.remove()
	}
	return nil
}

// lockIfAbandoned locks the lease and reports true if both its creator and its server have exited.
func (l *lease) lockIfAbandoned() bool {
	return !l.Creator.isRunning() && filelock.TryLock(l.file) == nil
}

// isOutOfReach reports whether the cluster's links and rules are in the host's network namespace, and this process is not.
func (l *lease) isOutOfReach() bool {
	return l.Network != "" && l.Network == namespaceOf("1", "net") && l.Network != namespaceOf("self", "net")
}

// takeOver waits until no other process holds the lease, and deletes what is left of the cluster.
func (l *lease) takeOver(ctx context.Context) error {
	err := l.awaitLock(ctx)
	if err != nil && ctx.Err() == nil && filelock.TryLockShared(l.file) == nil { // the holder is not another sweep
		// Another user may have reused the path, so a file there must not choose the process.
		if pid := host.Owner(l.Layout); pid != 0 && pid == host.PlanOf(l.Layout).Server {
			_ = unix.Kill(pid, unix.SIGKILL)
			err = l.awaitLock(ctx)
		}
	}
	if l.read(); err == nil && l.exists() {
		err = l.deleteCluster(ctx)
	}
	if err != nil {
		return fmt.Errorf("delete the ephemeral cluster in %s: %w", l.Layout.Data, err)
	}
	return nil
}

func (l *lease) awaitLock(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, teardownTimeout)
	defer cancel()
	return filelock.Wait(ctx, l.file)
}

// deleteCluster deletes the cluster and, if that succeeds, the lease. It can be interrupted and repeated.
func (l *lease) deleteCluster(ctx context.Context) error {
	own, err := isDisposable(l.Layout)
	if err != nil {
		return err
	}
	if !own {
		return l.remove()
	}
	contextsErr := removeContexts(ctx, l.Layout)
	switch {
	case l.APIOnly:
		// Unmounting the tmpfs normally discards the files, but an API-only cluster might not be on a tmpfs.
		err = errors.Join(cleanup.RemoveEmpty(l.Layout.Data), beneath.Purge(l.Layout.Data), cleanup.RemoveRunDir(l.Layout))
	case l.Placement == plan.UserNamespace:
		err = deleteRootless(ctx, l.Layout)
	case fspath.Exists(onDiskMarker(l.Layout)):
		err = cleanup.Run(ctx, l.Layout, true)
	default:
		err = cleanup.RunEphemeral(ctx, l.Layout)
	}
	if err == nil {
		err = l.remove()
	}
	return errors.Join(err, contextsErr)
}

// deleteRootless deletes a rootless cluster and its namespaces, from either side of them.
func deleteRootless(ctx context.Context, l layout.Layout) error {
	namespaces := rootless.Config{Data: l.Data, Run: l.UserRun()}
	switch {
	case rootless.Inside():
		return namespaces.EndAfter(func() error { return cleanup.Run(ctx, l, true) })
	case !namespaces.Exist() && !l.HoldsCluster(): // no server has run
		return beneath.Purge(l.Data)
	}

	var stderr failure.Receiver
	c := placement.Existing(l)
	down := placement.Command{Purpose: placement.Stop, Path: "down", Args: []string{"--purge", failure.Flag}, Err: &stderr}
	_, err := placement.For(c.Plan).Enter(ctx, c, down)
	return stderr.Err(err)
}

// onDiskMarker marks the data directory of an ephemeral cluster that has no tmpfs.
func onDiskMarker(l layout.Layout) string { return filepath.Join(l.Node(), "ephemeral") }

func markOnDisk(l layout.Layout) error {
	if err := l.Make(); err != nil {
		return err
	}
	return os.WriteFile(onDiskMarker(l), nil, 0o600)
}

// isDisposable reports whether a data directory is missing, empty or that of an ephemeral cluster. A lease does not
// prove that: the user may have purged its cluster and reused the path, and in /tmp so may any other user.
func isDisposable(l layout.Layout) (bool, error) {
	if l.Data == "" {
		return false, nil
	}
	if _, err := findServer(l); err == nil { // a persistent server has been started there
		return false, nil
	}
	if info, err := os.Lstat(l.Data); err == nil && !info.IsDir() {
		return false, nil
	}
	inMemory, err := cleanup.IsEphemeral(l.Data)
	marked := isOwnDir(l.Node()) && fspath.Exists(onDiskMarker(l))
	empty := (isOwnDir(l.Data) || !fspath.Exists(l.Data)) && checkEmpty(l.Data) == nil
	return inMemory || marked || empty, err
}

func isOwnDir(path string) bool {
	var st unix.Stat_t
	return unix.Lstat(path, &st) == nil && st.Mode&unix.S_IFMT == unix.S_IFDIR && int(st.Uid) == os.Geteuid()
}

func removeContexts(ctx context.Context, l layout.Layout) error {
	contexts, err := userconfig.Files(l)
	userconfig.RemoveContexts(ctx, func(_ notice.Kind, text string) { err = errors.Join(err, errors.New(text)) }, l, contexts)
	return err
}
