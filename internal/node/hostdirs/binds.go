package hostdirs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// SubPaths is the subdirectory of a pod's directory that holds the bind mounts of its subPaths.
const SubPaths = "volume-subpaths"

// UnmountBinds unmounts the bind mounts at or below path in a pod's directory, and their copies in /var/lib/kubelet.
//
// A bind mount is a peer of its source, so unmounting what is mounted below it would also unmount the host's original.
// The mounts therefore leave their peer groups first.
func UnmountBinds(podDir, path string) error {
	mounts, err := mountsInPod(podDir, path)
	if err != nil {
		return fmt.Errorf("list mounts below %s: %w", podDir, err)
	}
	if err := LeavePeerGroups(mounts); err != nil {
		return err
	}
	var errs []error
	for _, m := range slices.Backward(mounts) {
		if err := unix.Unmount(m.Mountpoint, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); !succeededOrGone(err) {
			errs = append(errs, fmt.Errorf("unmount %s: %w", m.Mountpoint, err))
		}
	}
	return errors.Join(errs...)
}

// LeavePeerGroups makes each mount that has children in the list private, so that unmounting the children does not
// propagate to the host's originals.
func LeavePeerGroups(mounts []*mountinfo.Info) error {
	hasChildren := map[int]bool{}
	for _, m := range mounts {
		hasChildren[m.Parent] = true
	}
	for _, m := range mounts {
		if !hasChildren[m.ID] { // mount(2), unlike umount(2), can block on an unreachable file server
			continue
		}
		if err := unix.Mount("", m.Mountpoint, "", unix.MS_PRIVATE|unix.MS_REC, ""); !succeededOrGone(err) {
			return fmt.Errorf("make %s private: %w", m.Mountpoint, err)
		}
	}
	return nil
}

// succeededOrGone also accepts the errors for a mount that is hidden, or was unmounted with its parent or peer.
func succeededOrGone(err error) bool {
	return err == nil || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT)
}

// mountsInPod returns the mounts at or below path in a pod's directory, wherever that directory is visible.
func mountsInPod(podDir, path string) ([]*mountinfo.Info, error) {
	own, err := os.Stat(podDir)
	if err != nil {
		return nil, err
	}
	uid := filepath.Base(podDir)
	return mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) {
		pods, _, found := strings.Cut(m.Mountpoint+"/", filepath.Join("/", uid, path)+"/")
		if !found {
			return true, false
		}
		other, err := os.Stat(filepath.Join("/", pods, uid)) // static pods of two clusters can have the same UID
		return err != nil || !os.SameFile(own, other), false
	})
}

// unmountInSubdirs unmounts everything in the subdirectories of dir: those of all pods, or of all plugins.
func unmountInSubdirs(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if e.IsDir() {
			err = errors.Join(err, UnmountBinds(filepath.Join(dir, e.Name()), "."))
		}
	}
	return err
}
