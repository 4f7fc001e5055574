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
// All sysfs mounts in a network namespace share one superblock, which is read-only if the first mount was. Without this
// function, a privileged container could not write to /sys if an unprivileged container in its pod had started first.
// Existing read-only mounts stay read-only. The returned file refers to a detached mount.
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

// RemoveSysfs unmounts sysfs from the root directory of a pause process, if it is mounted there. Older proa versions
// created that mount, which exposed a writable sysfs through /proc/1/root to containers in the same PID namespace.
func RemoveSysfs(pid int) error {
	return osthread.Do(func() error {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		// Join the pause process's mount namespace. Afterwards, "/" refers to the topmost mount on that namespace's
		// root.
		if err := join(fmt.Sprintf("/proc/%d/ns/mnt", pid), unix.CLONE_NEWNS); err != nil {
			return err
		}
		var fs unix.Statfs_t
		if err := unix.Statfs("/", &fs); err != nil || fs.Type != unix.SYSFS_MAGIC {
			return err
		}
		// Remount sysfs read-only before unmounting it. Otherwise a container could keep writing to it through a
		// descriptor that is already open.
		const readOnly = unix.MS_REMOUNT | unix.MS_BIND | unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
		return errors.Join(unix.Mount("", "/", "", readOnly, ""), unix.Unmount("/", unix.MNT_DETACH))
	})
}
