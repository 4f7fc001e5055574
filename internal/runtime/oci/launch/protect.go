package launch

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"
)

// protect applies the configured read-only and masked paths. It must run after pivot.
func (r *rootfs) protect(config *configs.Config) error {
	for _, path := range config.ReadonlyPaths {
		at, err := r.find(path, 0)
		if errors.Is(err, unix.ENOENT) {
			continue
		}
		if err != nil {
			return &os.PathError{Op: "open", Path: path, Err: err}
		}
		tree, err := r.copyMount(at, unix.AT_RECURSIVE)
		if err == nil {
			err = setAttributes(tree, 0, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY})
		}
		if err == nil {
			err = unix.MoveMount(tree, "", at, "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH)
		}
		if err != nil {
			return &os.PathError{Op: "make read-only", Path: path, Err: err}
		}
	}
	return r.hide(config.MaskPaths)
}

// copyMount returns a detached copy of the mount at a descriptor.
func (r *rootfs) copyMount(fd int, recursive uint) (int, error) {
	return r.keep(unix.OpenTree(fd, "", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_EMPTY_PATH|recursive))
}

// hide masks the given paths by mounting /dev/null over files and an empty directory over directories. It always
// verifies first that the container's /dev/null is the real null device.
func (r *rootfs) hide(paths []string) error {
	null, err := r.find("/dev/null", unix.RESOLVE_NO_SYMLINKS)
	if err != nil {
		return err
	}
	var st unix.Stat_t
	if err := unix.Fstat(null, &st); err != nil {
		return err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFCHR || st.Rdev != unix.Mkdev(1, 3) {
		return errors.New("the container's /dev/null is not the null device")
	}
	empty := -1
	hidden := map[string]bool{}
	for _, path := range paths {
		if clean := filepath.Clean(path); hidden[clean] {
			continue
		} else {
			hidden[clean] = true
		}
		at, err := r.find(path, 0)
		if errors.Is(err, unix.ENOENT) {
			continue
		}
		if err == nil {
			err = unix.Fstat(at, &st)
		}
		var cover int
		switch isDirectory := st.Mode&unix.S_IFMT == unix.S_IFDIR; {
		case err != nil:
		case !isDirectory:
			cover, err = r.copyMount(null, 0)
		case empty >= 0:
			cover, err = r.copyMount(empty, 0)
		default:
			empty, err = r.keep(emptyDirectory())
			cover = empty
		}
		if err == nil {
			err = unix.MoveMount(cover, "", at, "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH)
		}
		if err != nil {
			return &os.PathError{Op: "hide", Path: path, Err: err}
		}
	}
	return nil
}

func emptyDirectory() (int, error) {
	context, err := unix.Fsopen("tmpfs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return -1, err
	}
	defer unix.Close(context)
	err = errors.Join(unix.FsconfigSetString(context, "source", "tmpfs"), unix.FsconfigSetFlag(context, "ro"),
		unix.FsconfigSetString(context, "nr_blocks", "1"), unix.FsconfigSetString(context, "nr_inodes", "1"), unix.FsconfigCreate(context))
	if err != nil {
		return -1, err
	}
	return unix.Fsmount(context, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_RDONLY)
}
