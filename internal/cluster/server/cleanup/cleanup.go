package cleanup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/proa-project/proa/internal/cluster/isolation/enclave"
	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/network/cni"
	"github.com/proa-project/proa/internal/network/cni/chain"
	"github.com/proa-project/proa/internal/network/floating"
	"github.com/proa-project/proa/internal/network/packetfilter"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/node/cgroup"
	"github.com/proa-project/proa/internal/node/machine"
	"github.com/proa-project/proa/internal/node/shutdown"
	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/filelock"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// cleanupGracePeriod is the time between SIGTERM and SIGKILL for containers that Run stops. StopPods is the graceful way.
const cleanupGracePeriod = 2 * time.Second

// Run removes all of a cluster's resources that outlive its server: containers, proa-keeper, mounts, network links,
// nftables tables and cgroups; with purge also the data directory. It finds them in the kernel, not in records of the
// server, so that it works after any crash. It also cleans up the cluster's additional nodes on this host.
func Run(ctx context.Context, l layout.Layout, purge bool) error {
	unlock, err := host.Lock(ctx, l)
	if err != nil {
		return err
	}
	defer unlock()
	thawPods(l)
	floating.HandOver(ctx, l)
	var nodes errgroup.Group // concurrently, so that the grace periods do not add up
	for _, node := range host.LocalNodes(l) {
		nodes.Go(func() error { return Run(ctx, node, false) })
	}
	if err := removeExternalPods(ctx, l); err != nil {
		slog.Warn("Failed to remove the pods from the container runtime", "err", err)
	}
	if err := awaitKeeper(ctx, l); err != nil {
		return errors.Join(err, nodes.Wait())
	}
	detach := cni.PrepareDetach(l.CNI(), func(f func() error) error { return machine.Enter(l, f) })
	if err := stopKeeper(ctx, l); err != nil {
		slog.Warn("The keeper did not stop gracefully; killing its processes", "err", err)
	}
	if err := detach(ctx); err != nil {
		slog.Warn("The CNI plugins did not release the network of all pods", "err", err)
	}
	if err := chain.Remove(ctx, l.CNI(), purge); err != nil {
		slog.Warn("Failed to remove the built-in network's CNI plugin", "err", err)
	}
	if err := shutdown.RestoreInhibitDelay(ctx, l.ID); err != nil {
		slog.Warn("Failed to restore the systemd-logind inhibit delay", "err", err)
	}
	err = errors.Join(
		nodes.Wait(),
		removeClusterCgroups(ctx, l),
		host.RuntimeDirs(l).Remove(),
		machine.Unmount(l),
		unmountData(l),
		enclave.Remove(l),
		unmountBelow(l.Run, 1),
		floating.Remove(l, netip.Addr{}),
		podnet.Remove(l.ID),
		packetfilter.Remove(l.ID),
	)
	if err != nil {
		return err // never delete files below a remaining mount
	}
	if err := RemoveRunDir(l); err != nil {
		return err
	}
	if purge {
		return errors.Join(removeData(ctx, l), host.Forget(l))
	}
	return host.ClearTransient(l)
}

// RemoveRunDir deletes the run directory of a stopped cluster. If it was the host's last one, the shared mount points
// /run/netns and /run/proa-cri are removed too.
func RemoveRunDir(l layout.Layout) error {
	if err := beneath.Remove(l.Run); err != nil { // beneath.Remove does not descend into remaining mounts
		return err
	}

	all := filepath.Dir(l.Run)
	unlock, err := filelock.Dir(all) // a node that starts meanwhile takes this lock before it uses the mount points
	if err != nil {
		return fspath.IgnoreNotExist(err)
	}
	defer unlock()
	if others, err := os.ReadDir(all); err != nil || len(others) > 0 {
		return fspath.IgnoreNotExist(err)
	}
	host.RuntimeDirs(l).RemoveMountPoints()
	_ = os.Remove(all) // it is a mount point in a container, and a starting cluster may have filled it
	return nil
}

// removeClusterCgroups kills the keeper first, which could still create cgroups of pods. The cluster's own cgroup goes last,
// because its claim to the standard one is stale without it.
func removeClusterCgroups(ctx context.Context, l layout.Layout) error {
	remove := func(dir string) error { return removeCgroups(ctx, dir) }
	keeperErr := remove(l.Cgroup() + "/keeper")
	if err := cgroup.ReleaseStandard("/sys/fs/cgroup", l.Cgroup(), remove); err != nil {
		return errors.Join(keeperErr, err)
	}
	return remove(l.Cgroup()) // it includes the keeper's
}

// keeperTimeout bounds the wait for a keeper to start, and to respond.
const keeperTimeout = 30 * time.Second

// awaitKeeper waits for a keeper that a killed server has just launched. It has no socket and no cgroup yet, and would
// create them after the cleanup.
func awaitKeeper(ctx context.Context, l layout.Layout) error {
	started := func(context.Context) (bool, error) { return !keeper.Starting(l.Run), nil }
	if wait.PollUntilContextTimeout(ctx, 10*time.Millisecond, keeperTimeout, true, started) != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("the proa-keeper of %s is still starting: kill it, and try again", l.Run))
	}
	return nil
}

// stopKeeper sends SIGTERM to all containers, waits for up to cleanupGracePeriod, and tells their parent process,
// proa-keeper, to kill the remaining containers and exit.
func stopKeeper(ctx context.Context, l layout.Layout) error {
	dialing, cancel := context.WithTimeout(ctx, keeperTimeout)
	defer cancel()
	client, err := keeper.Dial(dialing, l.KeeperSocket())
	if err != nil {
		return nil // proa-keeper is not running, or hangs and is killed with its cgroup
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

	// A process that hangs in the kernel never exits.
	ctx, cancel = context.WithTimeout(ctx, keeperTimeout)
	defer cancel()
	return client.Shutdown(ctx, true)
}
