package launch

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/opencontainers/runc/libcontainer/configs"
	"golang.org/x/sys/unix"
)

// mount mounts m in the container. If m is of type proc, it attaches the proc argument, a detached procfs mount that
// the container's init process has created.
func (r *rootfs) mount(m *configs.Mount, proc int) error {
	var tree int
	var err error
	isFile := false
	if m.Device == "bind" {
		if tree, isFile, err = r.bind(m); err != nil {
			return err
		}
	}
	at, err := r.target(m, isFile)
	if err != nil {
		return fmt.Errorf("mount point: %w", err)
	}
	if err := r.mayMount(at, m); err != nil {
		return err
	}
	switch m.Device {
	case "bind":
	case "proc":
		tree = proc
	default:
		if tree, err = r.keep(fileSystem(m)); err != nil {
			return err
		}
	}
	if err := unix.MoveMount(tree, "", at, "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH); err != nil {
		return fmt.Errorf("attach: %w", err)
	}
	if isDev(m) {
		r.dev = tree
	}
	if m.Flags&unix.MS_RDONLY != 0 && writableFirst(m) {
		r.readOnly = append(r.readOnly, tree)
	}
	for _, flag := range m.PropagationFlags {
		if err := setAttributes(tree, flag, &unix.MountAttr{Propagation: uint64(flag &^ unix.MS_REC)}); err != nil {
			return fmt.Errorf("propagation: %w", err)
		}
	}
	if m.RecAttr != nil {
		return setAttributes(tree, unix.MS_REC, m.RecAttr)
	}
	return nil
}

// mayMount rejects a mount target that resolves to the container's root or into /proc, which a symlink in the image
// could cause.
func (r *rootfs) mayMount(at int, m *configs.Mount) error {
	var root, place unix.Stat_t
	var fs unix.Statfs_t
	if err := errors.Join(unix.Fstat(r.dir, &root), unix.Fstat(at, &place), unix.Fstatfs(at, &fs)); err != nil {
		return err
	}
	if root.Dev == place.Dev && root.Ino == place.Ino || fs.Type == unix.PROC_SUPER_MAGIC {
		return unsupported("mount at " + m.Destination)
	}
	return nil
}

// bind returns a detached bind mount of m.Source with m's flags applied.
func (r *rootfs) bind(m *configs.Mount) (tree int, isFile bool, err error) {
	if tree, err = r.hostMount(m.Source, m.Flags, unix.MS_SLAVE); err != nil {
		return -1, false, err
	}
	var st unix.Stat_t
	if err := unix.Fstat(tree, &st); err != nil {
		return -1, false, err
	}
	// As with mount(8), specifying any flags replaces all flags inherited from the source.
	if m.Flags&^(unix.MS_BIND|unix.MS_REC) != 0 || m.ClearedFlags != 0 {
		change := unix.MountAttr{Attr_set: attributes(m.Flags)}
		change.Attr_clr = attributes(unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC|unix.MS_NOSYMFOLLOW) &^ change.Attr_set
		if m.Flags&atimeFlags != 0 {
			change.Attr_clr |= unix.MOUNT_ATTR__ATIME
		}
		if err := setAttributes(tree, 0, &change); err != nil {
			return -1, false, fmt.Errorf("options: %w", err)
		}
	}
	return tree, st.Mode&unix.S_IFMT != unix.S_IFDIR, nil
}

// writableFirst reports whether a new file system must be populated before it becomes read-only.
func writableFirst(m *configs.Mount) bool { return m.Device == "tmpfs" }

func isDev(m *configs.Mount) bool { return filepath.Clean("/"+m.Destination) == "/dev" }

// fileSystem creates a detached mount of a virtual file system such as tmpfs or sysfs.
func fileSystem(m *configs.Mount) (int, error) {
	kind, options, flags := m.Device, m.Data, m.Flags
	if writableFirst(m) {
		flags &^= unix.MS_RDONLY
	}
	if kind == "cgroup" {
		kind = "cgroup2"
	}
	context, err := unix.Fsopen(kind, unix.FSOPEN_CLOEXEC)
	if err != nil {
		return -1, fmt.Errorf("fsopen %s: %w", kind, err)
	}
	defer unix.Close(context)
	if err := unix.FsconfigSetString(context, "source", m.Source); err != nil {
		return -1, fmt.Errorf("source of %s: %w", kind, err)
	}
	if flags&unix.MS_RDONLY != 0 {
		if err := unix.FsconfigSetFlag(context, "ro"); err != nil {
			return -1, fmt.Errorf("option ro of %s: %w", kind, err)
		}
	}
	for option := range strings.SplitSeq(options, ",") {
		name, value, hasValue := strings.Cut(option, "=")
		switch {
		case name == "":
		case hasValue:
			err = unix.FsconfigSetString(context, name, value)
		default:
			err = unix.FsconfigSetFlag(context, name)
		}
		if err != nil {
			return -1, fmt.Errorf("option %s of %s: %w", option, kind, err)
		}
	}
	if err := unix.FsconfigCreate(context); err != nil {
		return -1, fmt.Errorf("create %s: %w", kind, err)
	}
	return unix.Fsmount(context, unix.FSMOUNT_CLOEXEC, int(attributes(flags)))
}

// setAttributes calls mount_setattr(2) on a mount descriptor. If flags contains MS_REC, the change also applies to
// submounts.
func setAttributes(mount, flags int, change *unix.MountAttr) error {
	at := uint(unix.AT_EMPTY_PATH)
	if flags&unix.MS_REC != 0 {
		at |= unix.AT_RECURSIVE
	}
	return unix.MountSetattr(mount, "", at, change)
}
