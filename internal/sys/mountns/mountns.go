// Package mountns provides a nearly empty ("bare") mount namespace, from which sandbox and container namespaces are
// cloned.
//
// Cloning the host's mount namespace would get slower with every pod: each pod adds six mounts to the host, and all of
// them would have to be copied and then unmounted.
package mountns

import (
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/osthread"
)

// Spare is an empty directory that callers of JoinBare can use as a mount point. Apart from it, JoinBare's mount
// namespace contains only the host's /proc and /dev/null.
const Spare = "/spare"

// JoinBare moves the calling thread into a nearly empty mount namespace. All callers share that namespace, so the
// thread or its child process must unshare it before mounting anything. Call JoinBare inside osthread.Do, because the
// thread must not be reused.
func JoinBare() error {
	b, err := bare()
	if err == nil {
		err = unix.Unshare(unix.CLONE_FS)
	}
	if err == nil {
		err = unix.Setns(b.namespace, unix.CLONE_NEWNS)
	}
	if err != nil {
		return fmt.Errorf("bare mount namespace: %w", err)
	}
	return nil
}

// OpenNull opens the null device through a read-only mount. A container that inherits the file can read and write it, but
// cannot change the mode or owner of the host's /dev/null.
func OpenNull() (*os.File, error) { return openNull(unix.O_RDWR) }

// OpenNullInput is like OpenNull, but the file is not open for writing.
func OpenNullInput() (*os.File, error) { return openNull(unix.O_RDONLY) }

func openNull(mode int) (*os.File, error) {
	b, err := bare()
	if err != nil {
		return nil, fmt.Errorf("bare mount namespace: %w", err)
	}
	fd, err := unix.Openat(b.dev, "null", mode|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: os.DevNull, Err: err}
	}
	return os.NewFile(uintptr(fd), os.DevNull), nil
}

// descriptors holds open file descriptors for the minimal mount namespace (see makeBare) and its /dev directory.
type descriptors struct{ namespace, dev int }

// bare returns the shared, nearly empty mount namespace, creating it on first use. The namespace lasts as long as the
// process.
var bare = sync.OnceValues(func() (b descriptors, err error) {
	err = osthread.Do(func() (err error) {
		if err := makeBare(); err != nil {
			return err
		}
		if b.dev, err = unix.Open("/dev", unix.O_PATH|unix.O_CLOEXEC, 0); err != nil {
			return err
		}
		b.namespace, err = unix.Open("/proc/thread-self/ns/mnt", unix.O_RDONLY|unix.O_CLOEXEC, 0)
		return err
	})
	return b, err
})

// makeBare moves the calling thread into a new mount namespace with a tmpfs root.
func makeBare() error {
	const root = "/sys" // mount point for the new root; any existing, unneeded directory works
	for _, step := range []struct {
		name string
		do   func() error
	}{
		{"unshare", func() error { return unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS) }},
		{"stop propagation", func() error { return unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, "") }},
		{"mount the root", func() error { return unix.Mount("none", root, "tmpfs", 0, "mode=755") }},
		{"fill the root", func() error { return fill(root) }},
		{"protect /dev/null", func() error { return makeReadOnly(root + os.DevNull) }},
		{"enter the root", func() error { return unix.Chdir(root) }},
		{"pivot_root", func() error { return unix.PivotRoot(".", ".") }},
		{"unmount the host's root", func() error { return unix.Unmount(".", unix.MNT_DETACH) }},
	} {
		if err := step.do(); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return nil
}

func fill(root string) error {
	for _, dir := range []string{"/proc", "/dev", Spare} {
		if err := os.Mkdir(root+dir, 0o755); err != nil {
			return err
		}
	}
	if err := os.WriteFile(root+os.DevNull, nil, 0o644); err != nil {
		return err
	}
	for _, path := range []string{"/proc", os.DevNull} {
		if err := unix.Mount(path, root+path, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
			return &os.PathError{Op: "mount", Path: path, Err: err}
		}
	}
	return nil
}

// makeReadOnly remounts a bind mount read-only. It preserves nosuid, nodev and noexec, because clearing them is not
// permitted in a user namespace.
func makeReadOnly(path string) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(path, &fs); err != nil {
		return err
	}
	kept := uintptr(fs.Flags) & (unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC)
	return unix.Mount("", path, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY|kept, "")
}
