package migrate

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/osthread"
)

// PublicSharedMemory closes the parent directory of the sandboxes' world-writable /dev/shm mounts to other users.
func PublicSharedMemory(dir string) error { return os.Chmod(dir, 0o700) }

// SysfsInPause unmounts sysfs from the root directory of a pause process, if it is mounted there. That mount exposes a
// writable sysfs through /proc/1/root to containers in the same PID namespace.
func SysfsInPause(pid int) error {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/mnt", pid))
	if err != nil {
		return err
	}
	defer namespace.Close()
	return osthread.Do(func() error {
		if err := unix.Unshare(unix.CLONE_FS); err != nil {
			return err
		}
		// Afterwards, "/" refers to the topmost mount on that namespace's root.
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNS); err != nil {
			return fmt.Errorf("join namespace %s: %w", namespace.Name(), err)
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
