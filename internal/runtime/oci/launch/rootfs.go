package launch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/mountns"
)

// rootfs is a container's root file system while it is being built. Its methods run on a thread in the container's
// mount namespace. Paths are resolved relative to the container's root, so symlinks in the image cannot escape.
type rootfs struct {
	dir  int   // the root directory
	dev  int   // the tmpfs that was mounted at /dev
	open []int // descriptors to release in close
	// readOnly lists the mounts to make read-only once they have been populated.
	readOnly []int
}

func (r *rootfs) close() {
	for _, fd := range r.open {
		_ = unix.Close(fd)
	}
}

// keep tracks a descriptor, so that close releases it.
func (r *rootfs) keep(fd int, err error) (int, error) {
	if err == nil {
		r.open = append(r.open, fd)
	}
	return fd, err
}

// hostMount returns a detached clone of the host's mount at path, including submounts if flags contains MS_REC. It sets
// the given propagation on the clone. Otherwise a clone of a shared mount would propagate the container's mounts back
// to the host.
func (r *rootfs) hostMount(path string, flags int, propagation uint64) (tree int, err error) {
	how := uint(unix.OPEN_TREE_CLONE | unix.OPEN_TREE_CLOEXEC)
	if flags&unix.MS_REC != 0 {
		how |= unix.AT_RECURSIVE
	}
	err = onHost(func() (err error) {
		tree, err = r.keep(unix.OpenTree(unix.AT_FDCWD, path, how))
		return err
	})
	if err == nil {
		err = setAttributes(tree, unix.MS_REC, &unix.MountAttr{Propagation: propagation})
	}
	if err != nil {
		return -1, &os.PathError{Op: "copy the mount of", Path: path, Err: err}
	}
	return tree, nil
}

// enter mounts the container's root file system at a temporary mount point in the container's mount namespace. That
// namespace starts out nearly empty (see mountns.JoinBare).
func (r *rootfs) enter(config *configs.Config) (err error) {
	propagation := uint64(unix.MS_PRIVATE)
	if config.RootPropagation&unix.MS_SLAVE != 0 {
		propagation = unix.MS_SLAVE
	}
	if r.dir, err = r.hostMount(config.Rootfs, unix.MS_REC, propagation); err != nil {
		return err
	}
	if err := unix.MoveMount(r.dir, "", unix.AT_FDCWD, mountns.Spare, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
		return fmt.Errorf("mount the root file system: %w", err)
	}
	return nil
}

// find opens a path inside the root file system.
func (r *rootfs) find(path string, resolve uint64) (fd int, err error) {
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS | resolve}
	for range 128 {
		// Retry on EAGAIN, which means that a concurrent mount or rename raced with the resolution of "..".
		if fd, err = unix.Openat2(r.dir, path, &how); err != unix.EAGAIN && err != unix.EINTR {
			break
		}
	}
	return r.keep(fd, err)
}

// directory opens a directory, and makes it and its parents if they don't exist.
func (r *rootfs) directory(path string, resolve uint64) (int, error) {
	fd, err := r.find(path, resolve)
	if !errors.Is(err, unix.ENOENT) {
		return fd, err
	}
	parent, err := r.directory(filepath.Dir(path), resolve)
	if err != nil {
		return -1, err
	}
	if err := unix.Mkdirat(parent, filepath.Base(path), 0o755); err != nil {
		return -1, err
	}
	return r.find(path, resolve)
}

// link creates a symbolic link at path, unless path already exists.
func (r *rootfs) link(path, to string) error {
	dir, err := r.directory(filepath.Dir(path), 0)
	if err != nil {
		return err
	}
	if err := unix.Symlinkat(to, dir, filepath.Base(path)); err != unix.EEXIST {
		return err
	}
	return nil
}

// target opens a mount point. If it is missing, target creates a file for a file mount and a directory otherwise.
func (r *rootfs) target(m *configs.Mount, isFile bool) (int, error) {
	var resolve uint64
	if m.Device == "proc" || m.Device == "sysfs" || isDev(m) {
		// Do not let a symlink relocate these mounts: masked paths and security modules rely on their standard paths.
		resolve = unix.RESOLVE_NO_SYMLINKS
	}
	if !isFile {
		return r.directory(m.Destination, resolve)
	}
	fd, err := r.find(m.Destination, resolve)
	if !errors.Is(err, unix.ENOENT) {
		return fd, err
	}
	parent, err := r.directory(filepath.Dir(m.Destination), resolve)
	if err != nil {
		return -1, err
	}
	name := filepath.Base(m.Destination)
	file, err := unix.Openat(parent, name, unix.O_CREAT|unix.O_EXCL|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o644)
	if err != nil {
		return -1, err
	}
	_ = unix.Close(file)
	return r.find(m.Destination, resolve)
}

// pivot makes the root file system the root of all processes in the mount namespace, and unmounts the old root.
func (r *rootfs) pivot(config *configs.Config) error {
	old, err := r.keep(unix.Open("/", unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0))
	if err != nil {
		return err
	}
	if err := unix.Fchdir(r.dir); err != nil {
		return err
	}
	if err := unix.PivotRoot(".", "."); err != nil {
		return fmt.Errorf("pivot_root: %w", err)
	}
	if err := unix.Fchdir(old); err != nil {
		return err
	}
	if err := unix.Unmount(".", unix.MNT_DETACH); err != nil {
		return err
	}
	if err := unix.Chdir("/"); err != nil {
		return err
	}
	readOnly := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}
	for _, mount := range r.readOnly {
		if err := setAttributes(mount, 0, &readOnly); err != nil {
			return err
		}
	}
	if config.Readonlyfs {
		return unix.MountSetattr(unix.AT_FDCWD, "/", 0, &readOnly)
	}
	return nil
}
