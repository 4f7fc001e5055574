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
// A bind mount shares a peer group with its source, so unmounting a submount would propagate to the host's original
// mount. UnmountBinds therefore makes the mounts private first.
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

// LeavePeerGroups sets private propagation on each listed mount that has children, so that unmounting the children
// does not propagate to the host's originals.
func LeavePeerGroups(mounts []*mountinfo.Info) error {
	hasChildren := map[int]bool{}
	for _, m := range mounts {
		hasChildren[m.Parent] = true
	}
	for _, m := range mounts {
		if !hasChildren[m.ID] { // skip leaf mounts: mount(2), unlike umount(2), can block on an unreachable file server
			continue
		}
		if err := unix.Mount("", m.Mountpoint, "", unix.MS_PRIVATE|unix.MS_REC, ""); !succeededOrGone(err) {
			return fmt.Errorf("make %s private: %w", m.Mountpoint, err)
		}
	}
	return nil
}

// succeededOrGone reports whether err is nil or means that the mount is hidden or was already unmounted
// with its parent or peer.
func succeededOrGone(err error) bool {
	return err == nil || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT)
}

// mountsInPod returns the mounts at or below path in a pod's directory, including those under bind mounts of that directory.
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
		// Static pods of two clusters can have the same UID, so check that the mount is in this pod's directory.
		other, err := os.Stat(filepath.Join("/", pods, uid))
		return err != nil || !os.SameFile(own, other), false
	})
}

// unmountInSubdirs unmounts everything in the subdirectories of dir, which is the pods or plugins directory.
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
