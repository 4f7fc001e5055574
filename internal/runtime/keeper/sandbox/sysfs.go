package sandbox

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/osthread"
)

// HoldWritableSysfs makes the sysfs superblock of a network namespace writable and keeps it so until the caller closes
// the returned file.
//
// All sysfs mounts of a network namespace share one superblock, and the first of them decides whether it is read-only. A
// privileged container could otherwise not write to /sys once an unprivileged one runs in its pod. Existing read-only
// mounts stay read-only. The returned file refers to a detached mount.
func HoldWritableSysfs(netns string) (mount *os.File, err error) {
	err = osthread.Do(func() error {
		if err := join(netns, unix.CLONE_NEWNET); err != nil {
			return err
		}
		context, err := unix.Fsopen("sysfs", unix.FSOPEN_CLOEXEC)
		if err != nil {
			return err
		}
		defer unix.Close(context)
		if err := unix.FsconfigCreate(context); err != nil {
			return err
		}
		fd, err := unix.Fsmount(context, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_RDONLY)
		if err != nil {
			return err
		}
		mount = os.NewFile(uintptr(fd), "sysfs")
		if err := errors.Join(unix.FsconfigSetFlag(context, "rw"), unix.FsconfigReconfigure(context)); err != nil {
			return errors.Join(err, mount.Close())
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("make sysfs writable: %w", err)
	}
	return mount, nil
}

// RemoveSysfs unmounts the writable sysfs that pause processes of earlier versions mounted over their root. Containers
// that share the PID namespace can reach it through /proc/1/root. RemoveSysfs does nothing if there is no such mount.
func RemoveSysfs(pid int) error {
	return osthread.Do(func() error {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		// Joining a mount namespace changes the root to the topmost mount.
		if err := join(fmt.Sprintf("/proc/%d/ns/mnt", pid), unix.CLONE_NEWNS); err != nil {
			return err
		}
		var fs unix.Statfs_t
		if err := unix.Statfs("/", &fs); err != nil || fs.Type != unix.SYSFS_MAGIC {
			return err
		}
		// An unmounted file system stays usable through open descriptors, so remount it read-only first.
		const readOnly = unix.MS_REMOUNT | unix.MS_BIND | unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
		return errors.Join(unix.Mount("", "/", "", readOnly, ""), unix.Unmount("/", unix.MNT_DETACH))
	})
}
