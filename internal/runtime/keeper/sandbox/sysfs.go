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
