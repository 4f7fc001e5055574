package app

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/network/cni"
	"github.com/proa-project/proa/internal/network/packetfilter"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/runtime/keeper"
)

// cleanupGracePeriod is the time between SIGTERM and SIGKILL for containers that Clean ends.
const cleanupGracePeriod = 2 * time.Second

// Clean removes everything of a cluster that outlives its server: containers, keeper,
// mounts, network links, nftables tables and cgroups; with purge also the data folder. It
// finds them in the kernel, not in records of the server, so that it works after any crash.
func Clean(ctx context.Context, l layout.Layout, purge bool) error {
	if _, err := os.Stat(l.Run); err == nil {
		unlock, err := awaitLock(ctx, l.Lock())
		if err != nil {
			return err
		}
		defer unlock()
	}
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
	err := errors.Join(
		removeCgroups(ctx, l.Cgroup()),
		hostDirs(l).Remove(),
		unmountBelow(l.Run, 1),
		unmountBelow(l.Data, 2), // the data folder and the folders in it may be mount points of the user
		podnet.Remove(l.ID),
		packetfilter.Remove(l.ID),
	)
	if err != nil {
		return err // never delete files below a remaining mount
	}
	if err := os.RemoveAll(l.Run); err != nil {
		return fmt.Errorf("remove run folder: %w", err)
	}
	_ = os.Remove(filepath.Dir(l.Run)) // succeeds for the last cluster of the machine
	if purge {
		return errors.Join(removeData(l), forgetCluster(clustersDir, l))
	}
	return nil
}

// removeData deletes the data folder. Mount points in it are emptied and stay, except the file system
// of an ephemeral cluster.
func removeData(l layout.Layout) error {
	unknown, err := l.UnknownFiles()
	if err != nil {
		return err
	}
	if len(unknown) > 0 {
		return fmt.Errorf("%s is no cluster's folder (it holds %s): nothing of it is removed", l.Data, strings.Join(unknown, ", "))
	}
	if err := os.RemoveAll(l.Data); err != nil && !errors.Is(err, unix.EBUSY) {
		return fmt.Errorf("remove data folder: %w", err)
	}
	if !slices.Contains(mounts(), mountPoint{l.Data, "tmpfs", layout.EphemeralSource}) {
		return nil
	}
	if err := unix.Unmount(l.Data, unix.UMOUNT_NOFOLLOW); err != nil {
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

// removeCgroups kills the processes in the cluster's cgroups and removes the cgroups.
func removeCgroups(ctx context.Context, parent string) error {
	var failed []error
	for _, root := range cgroupRoots() {
		dir := filepath.Join(root, parent)
		for range 100 {
			if err := removeCgroupTree(dir); err == nil {
				break
			} else if ctx.Err() != nil {
				return ctx.Err()
			}
			killTree(dir)
			time.Sleep(10 * time.Millisecond) // a killed process stays in its cgroup until it is reaped
		}
		if _, err := os.Stat(dir); err == nil {
			failed = append(failed, fmt.Errorf("cgroup %s can't be removed", dir))
		}
	}
	return errors.Join(failed...)
}

// cgroupRoots returns the mount points of all cgroup hierarchies, v1 and v2.
func cgroupRoots() []string {
	var roots []string
	for _, m := range mounts() {
		if m.kind == "cgroup" || m.kind == "cgroup2" {
			roots = append(roots, m.point)
		}
	}
	return roots
}

func removeCgroupTree(dir string) error {
	var dirs []string
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			dirs = append(dirs, path)
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.Reverse(dirs) // children before parents
	for _, d := range dirs {
		if err := os.Remove(d); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

func killTree(dir string) {
	_ = filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.Name() != "cgroup.procs" {
			return nil
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return nil
		}
		for line := range strings.Lines(string(data)) {
			var pid int
			if _, err := fmt.Sscan(line, &pid); err == nil && pid > 1 && pid != os.Getpid() {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		}
		return nil
	})
}

// unmountBelow unmounts everything that is mounted at least depth folders below dir, in
// reverse order of mounting.
func unmountBelow(dir string, depth int) error {
	var failed []error
	points := mounts()
	slices.Reverse(points)
	for _, m := range points {
		rest, below := strings.CutPrefix(m.point, dir)
		if !below || !strings.HasPrefix(rest, "/") || strings.Count(rest, "/") < depth {
			continue
		}
		err := unix.Unmount(m.point, unix.UMOUNT_NOFOLLOW)
		if errors.Is(err, unix.EBUSY) {
			err = unix.Unmount(m.point, unix.UMOUNT_NOFOLLOW|unix.MNT_DETACH)
		}
		if err != nil && !errors.Is(err, unix.EINVAL) { // EINVAL: unmounted together with its parent
			failed = append(failed, fmt.Errorf("unmount %s: %w", m.point, err))
		}
	}
	return errors.Join(failed...)
}

type mountPoint struct{ point, kind, source string }

// mounts returns the mounts of this namespace in the order of mounting.
func mounts() []mountPoint {
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return nil
	}
	defer f.Close()
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	var found []mountPoint
	for s := bufio.NewScanner(f); s.Scan(); {
		before, after, ok := strings.Cut(s.Text(), " - ")
		fields := strings.Fields(before)
		device := strings.Fields(after) // type, source, options
		if ok && len(fields) > 4 && len(device) > 1 {
			found = append(found, mountPoint{point: unescape.Replace(fields[4]), kind: device[0], source: device[1]})
		}
	}
	return found
}
