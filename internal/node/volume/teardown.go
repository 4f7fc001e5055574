package volume

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/node/hostdirs"
	"github.com/proa-project/proa/internal/sys/tree"
)

// detach has a mount go at once: a process that still uses it must not keep the pod from being deleted. The kernel frees it with its
// last user.
const detach = unix.MNT_DETACH | unix.UMOUNT_NOFOLLOW

// removeVolumes unmounts and removes the volumes in a pod's folder. It reads the mount table, which grows with the pods of the
// node, only if there are subPaths or mounts within volumes: tree.Remove stops at them.
func removeVolumes(podDir string) error {
	if _, err := os.Stat(filepath.Join(podDir, subPathsFolder)); err == nil {
		if err := hostdirs.UnmountBinds(podDir, subPathsFolder); err != nil {
			return err
		}
	}
	volumes, err := filepath.Glob(filepath.Join(podDir, volumesFolder, "*", "*"))
	if err != nil {
		return err
	}
	for _, v := range volumes {
		_ = unix.Unmount(v, detach) // most are no mounts; an error shows below
	}
	remove := func() error {
		return errors.Join(tree.Remove(filepath.Join(podDir, subPathsFolder)), tree.Remove(filepath.Join(podDir, volumesFolder)))
	}
	err = remove()
	if !errors.Is(err, unix.EXDEV) && !errors.Is(err, unix.EBUSY) {
		return err
	}
	if err := unmountBelow(podDir); err != nil {
		return err
	}
	return remove()
}

// unmountBelow detaches every mount at or below dir, the deepest first.
func unmountBelow(dir string) error {
	mounts, err := mountinfo.GetMounts(func(info *mountinfo.Info) (skip, stop bool) {
		return info.Mountpoint != dir && !strings.HasPrefix(info.Mountpoint, dir+"/"), false
	})
	if err != nil {
		return fmt.Errorf("list mounts below %s: %w", dir, err)
	}
	// A later mount of the list may lie in an earlier one or hide it, so the last one is unmounted first.
	slices.Reverse(mounts)
	slices.SortStableFunc(mounts, func(a, b *mountinfo.Info) int { return len(b.Mountpoint) - len(a.Mountpoint) })
	var errs []error
	for _, m := range mounts {
		err := unix.Unmount(m.Mountpoint, detach)
		// EINVAL and ENOENT: the mount went when its parent was detached.
		if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
			errs = append(errs, fmt.Errorf("unmount %s: %w", m.Mountpoint, err))
		}
	}
	return errors.Join(errs...)
}

// mounted reports whether name is a mount point. It is cheaper than to read the mount table.
func mounted(name string) (bool, error) {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, name, unix.AT_SYMLINK_NOFOLLOW|unix.AT_NO_AUTOMOUNT, unix.STATX_BASIC_STATS, &stat)
	switch {
	case errors.Is(err, unix.ENOENT):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("statx %s: %w", name, err)
	}
	return stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, nil
}

func isNotEmpty(err error) bool { return errors.Is(err, unix.ENOTEMPTY) || errors.Is(err, unix.EEXIST) }
