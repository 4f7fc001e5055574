package hostdirs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/mounts"
)

// mounted reports whether the source is mounted at the target.
func (m bindMount) mounted() bool {
	if !m.shown() {
		return false
	}
	isMount, err := mountinfo.Mounted(m.target)
	return err == nil && isMount
}

// stale reports whether a directory that has since been deleted is mounted at the target.
func (m bindMount) stale() bool {
	target, err := filepath.EvalSymlinks(m.target)
	if err != nil {
		return false
	}
	on, err := mounts.Containing(target)
	return err == nil && showsDeleted(on, target)
}

func showsDeleted(m *mountinfo.Info, target string) bool {
	return m.Mountpoint == target && strings.HasSuffix(m.Root, "//deleted")
}

// shown reports whether the source and the target are one directory, whichever is mounted at the other.
func (m bindMount) shown() bool { return fspath.Same(m.target, m.source) }

// mount bind-mounts the source at the target with shared propagation, so that mounts made in a CSI driver's container
// reach the host and other containers.
//
// Existing submounts are included (MS_REC) only if unmounts propagate from the source. Without propagation, a volume
// unmounted at the source would stay mounted at the target, and its directory could not be removed.
func (m bindMount) mount() error {
	if m.mounted() {
		return nil
	}
	for _, dir := range []string{m.source, m.target} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	on, err := mounts.Containing(m.source)
	if err != nil {
		return err
	}
	flags := uintptr(unix.MS_BIND)
	if mounts.Propagates(on, false) {
		flags |= unix.MS_REC
	}
	if err := unix.Mount(m.source, m.target, "", flags, ""); err != nil {
		return fmt.Errorf("mount %s at %s: %w", m.source, m.target, err)
	}
	return setShared(m.target)
}

func setShared(dir string) error {
	if err := unix.Mount("", dir, "", unix.MS_SHARED, ""); err != nil {
		return fmt.Errorf("make %s a shared mount: %w", dir, err)
	}
	return nil
}

// makeShared ensures that dir is on a shared mount, so that mounts propagate between dir and its bind mount in
// /var/lib/kubelet. If necessary, it bind-mounts dir onto itself. It does nothing while volumes are mounted below dir,
// because the bind mount would hide them; the call after the next reboot then does the work.
func makeShared(dir string, mode fs.FileMode) error {
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	if needed, err := needsSelfBind(dir); !needed {
		return err
	}
	return selfBind(dir)
}

// needsSelfBind reports whether makeShared would mount dir.
func needsSelfBind(dir string) (bool, error) {
	if on, err := mounts.Containing(dir); err == nil && mounts.Propagates(on, false) {
		return false, nil
	}
	below, err := mountinfo.GetMounts(mountinfo.PrefixFilter(dir))
	return err == nil && !slices.ContainsFunc(below, isVisible), err
}

func selfBind(dir string) error {
	if err := unix.Mount(dir, dir, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount %s: %w", dir, err)
	}
	return setShared(dir)
}

// undoShared undoes makeShared. Without MNT_DETACH in flags, it fails if dir has submounts.
func undoShared(dir string, flags int) error {
	if own, err := boundToItself(dir); !own {
		return err // not mounted, or mounted by the user
	}
	if err := unix.Unmount(dir, flags|unix.UMOUNT_NOFOLLOW); err != nil {
		return fmt.Errorf("unmount %s: %w", dir, err)
	}
	return nil
}

// boundToItself reports whether the visible mount at dir is a bind mount of dir onto itself.
func boundToItself(dir string) (bool, error) {
	m, err := mounts.Containing(dir)
	if err != nil || m.Mountpoint != dir {
		return false, err
	}
	parents, err := mountinfo.GetMounts(func(other *mountinfo.Info) (skip, stop bool) { return other.ID != m.Parent, false })
	if len(parents) == 0 {
		return false, err
	}

	parent := parents[0]
	covered := filepath.Join(parent.Root, strings.TrimPrefix(dir, parent.Mountpoint))
	return m.Major == parent.Major && m.Minor == parent.Minor && m.Root == covered, nil
}

// mountSmall gives dir its own shared file system, so that pods which write to it cannot fill the host's /run.
func mountSmall(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if mounted, err := mountinfo.Mounted(dir); mounted || err != nil {
		return err
	}

	if err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755,size=1m,nr_inodes=16k"); err != nil {
		return fmt.Errorf("mount %s: %w", dir, err)
	}
	return setShared(dir)
}
