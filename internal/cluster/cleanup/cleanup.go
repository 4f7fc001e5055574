package cleanup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/cluster/host"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/network/cni"
	"github.com/proa-project/proa/internal/network/packetfilter"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/sys/tree"
)

// cleanupGracePeriod is the time between SIGTERM and SIGKILL for containers that Run stops.
const cleanupGracePeriod = 2 * time.Second

// ownMountDepth is the depth below the data directory at which the cluster's mounts begin. The data
// directory and the directories in it may be mount points of the user.
const ownMountDepth = 2

// Run removes all of a cluster's resources that outlive its server: containers, keeper, mounts, network links, nftables
// tables and cgroups; with purge also the data directory. It finds them in the kernel, not in records of the server, so
// that it works after any crash.
func Run(ctx context.Context, l layout.Layout, purge bool) error {
	unlock, err := host.Lock(ctx, l)
	if err != nil {
		return err
	}
	defer unlock()
	if err := removeExternalPods(ctx, l); err != nil {
		slog.Warn("Failed to remove the pods from the container runtime", "err", err)
	}
	detach := cni.PrepareDetach(l.CNI())
	if err := stopKeeper(ctx, l); err != nil {
		slog.Warn("The keeper did not end in order; its processes are ended one by one", "err", err)
	}
	if err := detach(ctx); err != nil {
		slog.Warn("The CNI plugins did not release the network of all pods", "err", err)
	}
	err = errors.Join(
		removeCgroups(ctx, l.Cgroup()),
		unmountData(l),
		unmountBelow(l.Run, 1),
		podnet.Remove(l.ID),
		packetfilter.Remove(l.ID),
	)
	if err != nil {
		return err // never delete files below a remaining mount
	}
	if err := os.RemoveAll(l.Run); err != nil {
		return fmt.Errorf("remove run directory: %w", err)
	}
	_ = os.Remove(filepath.Dir(l.Run)) // succeeds for the last cluster of the host
	if purge {
		return errors.Join(removeData(l), host.Forget(l))
	}
	return nil
}

// unmountData removes the cluster's mounts in the data directory. It leaves a directory alone that is not a cluster's,
// such as a mistyped --data-dir: the mounts there are the host's.
func unmountData(l layout.Layout) error {
	if unknown, err := l.UnknownFiles(); err != nil || len(unknown) > 0 {
		return err
	}
	return errors.Join(
		host.Dirs(l).Remove(), // first: it also unmounts the copies in /var/lib/kubelet
		unmountBelow(l.Data, ownMountDepth),
	)
}

// removeData deletes the data directory. Mount points in it are emptied and stay, except the file system
// of an ephemeral cluster.
func removeData(l layout.Layout) error {
	unknown, err := l.UnknownFiles()
	if err != nil {
		return err
	}
	if len(unknown) > 0 {
		return fmt.Errorf("%s is not a cluster's data directory (it contains %s): nothing was removed", l.Data, strings.Join(unknown, ", "))
	}
	left, err := mountsBelow(l.Data, ownMountDepth)
	if err != nil {
		return err
	}
	if len(left) > 0 { // Purge would empty it, and it may be a directory of the host or a remote volume
		return fmt.Errorf("%s is still mounted: nothing of %s is removed", left[0].Mountpoint, l.Data)
	}
	if err := tree.Purge(l.Data); err != nil {
		return err
	}
	if ephemeral, err := isEphemeral(l.Data); !ephemeral {
		return err
	}
	if err := unix.Unmount(l.Data, unix.UMOUNT_NOFOLLOW|unix.MNT_DETACH); err != nil { // the lock keeps it busy
		return fmt.Errorf("unmount %s: %w", l.Data, err)
	}
	return os.Remove(l.Data)
}

// stopKeeper sends SIGTERM to all containers, waits for up to cleanupGracePeriod, and has
// the keeper kill the others and exit.
func stopKeeper(ctx context.Context, l layout.Layout) error {
	client, err := keeper.Dial(ctx, l.KeeperSocket())
	if err != nil {
		return nil // no keeper runs
	}
	defer client.Close()
	running, err := client.Containers(ctx)
	if err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, cleanupGracePeriod)
	defer cancel()
	for _, c := range running {
		if c.State == keeper.Running {
			_ = client.Signal(bounded, c.ID, syscall.SIGTERM, false)
		}
	}
	for _, c := range running {
		if c.State == keeper.Running {
			_, _ = client.Wait(bounded, c.ID)
		}
	}
	return client.Shutdown(ctx, true)
}
