package cleanup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config/layout"
)

// unmountBelow unmounts everything that is mounted at least depth directories below dir, in
// reverse order of mounting.
func unmountBelow(dir string, depth int) error {
	var failed []error
	points := mounts()
	slices.Reverse(points)
	for _, m := range points {
		rest, below := strings.CutPrefix(m.Mountpoint, dir)
		if !below || !strings.HasPrefix(rest, "/") || strings.Count(rest, "/") < depth {
			continue
		}
		err := unix.Unmount(m.Mountpoint, unix.UMOUNT_NOFOLLOW)
		if errors.Is(err, unix.EBUSY) {
			err = unix.Unmount(m.Mountpoint, unix.UMOUNT_NOFOLLOW|unix.MNT_DETACH)
		}
		if err != nil && !errors.Is(err, unix.EINVAL) { // EINVAL: unmounted together with its parent
			failed = append(failed, fmt.Errorf("unmount %s: %w", m.Mountpoint, err))
		}
	}
	return errors.Join(failed...)
}

// mounts returns the mounts of this namespace in mount order, or none if they cannot be read.
func mounts() []*mountinfo.Info {
	all, _ := mountinfo.GetMounts(nil)
	return all
}

// isEphemeral reports whether dir is the tmpfs of an ephemeral cluster.
func isEphemeral(dir string) bool {
	return slices.ContainsFunc(mounts(), func(m *mountinfo.Info) bool {
		return m.Mountpoint == dir && m.FSType == "tmpfs" && m.Source == layout.EphemeralSource
	})
}
