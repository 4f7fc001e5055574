package volume

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/sys/tree"
)

// Permission bits added when fsGroup is applied. Directories also get groupSearch.
const (
	groupReadWrite = 0o660
	groupRead      = 0o440
	groupSearch    = 0o110
)

func fsGroup(pod *v1.Pod) *int64 {
	if pod.Spec.SecurityContext == nil {
		return nil
	}
	return pod.Spec.SecurityContext.FSGroup
}

// setGroup recursively changes the group of the tree at root, grants the group read access (and write access unless
// readOnly), and sets the set-group-ID bit of directories, so that new files get the group too. A nil group changes
// nothing. Symbolic links are changed, not followed. With policy OnRootMismatch nothing is changed if root has the
// group and its permissions already. As in the kubelet, files that cannot be changed, such as those on NFS with
// root squashing, are skipped.
func setGroup(root string, group *int64, readOnly bool, policy *v1.PodFSGroupChangePolicy) error {
	if group == nil {
		return nil
	}
	if policy != nil && *policy == v1.FSGroupChangeOnRootMismatch && groupFits(root, *group, readOnly) {
		return nil
	}
	bits := fs.FileMode(groupReadWrite)
	if readOnly {
		bits = groupRead
	}
	// Walk changes the root directory last. After a crash midway, the root therefore still has its old group, and
	// the OnRootMismatch policy does not skip the retry.
	var refused error
	err := tree.Walk(context.Background(), root, func(e tree.Entry) error {
		handle, err := e.Handle()
		if err != nil {
			return err
		}
		defer handle.Close()
		err = giveToGroup(handle, int(*group), bits)
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EROFS) || errors.Is(err, errors.ErrUnsupported) {
			refused, err = err, nil
		}
		return err
	})
	if refused != nil {
		slog.Warn("Failed to apply fsGroup to some files", "volume", root, "err", refused)
	}
	return err
}

// giveToGroup sets the group of an open file and adds the permission bits. It takes a handle rather than a path,
// because a container sharing the volume could swap the file for a symlink to a host file between system calls.
func giveToGroup(handle *os.File, group int, bits fs.FileMode) error {
	info, err := handle.Stat()
	if err != nil {
		return err
	}
	if err := unix.Fchownat(int(handle.Fd()), "", -1, group, unix.AT_EMPTY_PATH|unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return &fs.PathError{Op: "chown", Path: handle.Name(), Err: err}
	}
	if info.Mode()&fs.ModeSymlink != 0 {
		return nil
	}
	mode := info.Mode() | bits
	if info.IsDir() {
		mode |= groupSearch | fs.ModeSetgid
	}
	if err := unix.Chmod(fdPath(handle), posixBits(mode)); err != nil {
		return &fs.PathError{Op: "chmod", Path: handle.Name(), Err: err}
	}
	return nil
}

// On a volume that outlives its pods, fsGroup is applied only when the pod first mounts it, so the pod's own
// ownership and mode changes survive agent restarts, label changes and reboots. A sticky bit on the pod's directory
// for the volume means that fsGroup is still to be applied. Directories from earlier proa versions lack the bit,
// which is correct because their pods have already run.
const (
	volumeDirMode     = 0o750
	firstMountPending = fs.ModeSticky
)

// makeVolumeDir creates the pod's directory for a volume, if missing, with the sticky bit set to mark that fsGroup
// has yet to be applied.
func makeVolumeDir(dir string) error {
	if err := os.MkdirAll(filepath.Dir(dir), volumeDirMode); err != nil {
		return err
	}
	if err := os.Mkdir(dir, volumeDirMode|firstMountPending); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// markFirstMount marks dir so that the next onFirstMount call applies fsGroup again.
func markFirstMount(dir string) error { return os.Chmod(dir, volumeDirMode|firstMountPending) }

// onFirstMount runs the callback unless it has already succeeded for dir. It records success by
// clearing dir's sticky bit.
func onFirstMount(dir string, apply func() error) error {
	info, err := os.Stat(dir)
	if err != nil || info.Mode()&firstMountPending == 0 {
		return err
	}
	if err := apply(); err != nil {
		return err
	}
	return os.Chmod(dir, volumeDirMode)
}

// groupFits reports whether the volume's root directory already has the fsGroup ownership and permission bits.
func groupFits(root string, group int64, readOnly bool) bool {
	info, err := os.Stat(root)
	if err != nil || !info.IsDir() {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || int64(stat.Gid) != group || info.Mode()&fs.ModeSetgid == 0 {
		return false
	}
	bits := fs.FileMode(groupReadWrite | groupSearch)
	if readOnly {
		bits = groupRead | groupSearch
	}
	return info.Mode()&bits == bits
}
