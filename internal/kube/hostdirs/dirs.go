package hostdirs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/filelock"
)

// Well-known paths at which the directories are mounted, relative to Dirs.Root.
const (
	Kubelet       = "/var/lib/kubelet"
	PodLogs       = "/var/log/pods"
	ContainerLogs = "/var/log/containers"
)

// Dirs lists the cluster directories to bind-mount at the well-known paths.
type Dirs struct {
	Root string // root of the host's file system; "" means "/"
	// Mounted in /var/lib/kubelet:
	Pods, Plugins, Registry, DevicePlugins, PodResources, PodsAPI string
	// Mounted in /var/log:
	PodLogs, ContainerLogs string

	Lock string // directory to lock during changes, shared by all clusters on the host
}

// bindMount describes a bind mount of the source directory at target.
type bindMount struct{ source, target string }

func (d Dirs) mounts() []bindMount {
	at := func(path ...string) string { return filepath.Join(append([]string{d.Root, "/"}, path...)...) }
	return []bindMount{
		{d.Pods, at(Kubelet, "pods")},
		{d.Plugins, at(Kubelet, "plugins")},
		{d.Registry, at(Kubelet, "plugins_registry")},
		{d.DevicePlugins, at(Kubelet, "device-plugins")},
		{d.PodResources, at(Kubelet, "pod-resources")},
		{d.PodsAPI, at(Kubelet, "pods-api")},
		{d.PodLogs, at(PodLogs)},
		{d.ContainerLogs, at(ContainerLogs)},
	}
}

// missing returns the mounts whose paths do not show the cluster's directories yet.
func (d Dirs) missing() []bindMount { return slices.DeleteFunc(d.mounts(), bindMount.shown) }

// Sources maps each well-known path to the directory that belongs there.
func (d Dirs) Sources() map[string]string {
	sources := map[string]string{}
	for _, m := range d.mounts() {
		sources[m.target] = m.source
	}
	return sources
}

// Share makes the pods and plugins directories shared mounts, so that volumes mounted by a containerized CSI driver are
// visible on the node. The effect lasts until Remove is called or the host reboots. Share is idempotent.
func (d Dirs) Share() error {
	return errors.Join(makeShared(d.Pods, 0o700), makeShared(d.Plugins, 0o755))
}

// Provide calls Share and mounts the directories at their well-known paths, until Remove or a reboot. It is idempotent.
// If other software uses one of the paths, it mounts none and returns ErrTaken.
func (d Dirs) Provide() error {
	if err := d.Share(); err != nil {
		return err
	}
	unlock, err := d.lock()
	if err != nil {
		return err
	}
	defer unlock()
	if err := d.checkFree(); err != nil {
		return err
	}
	for _, m := range d.missing() {
		if err := m.mount(); err != nil {
			return err
		}
	}
	return nil
}

// Provided reports whether all directories are at their well-known paths.
func (d Dirs) Provided() bool { return len(d.missing()) == 0 }

// Remove unmounts all pod volumes, subPaths and staged CSI volumes, and then the mounts that Dirs.Share and
// Dirs.Provide created, even if their sources have been deleted. It does not touch the live mounts of other software.
func (d Dirs) Remove() error {
	if err := errors.Join(unmountInSubdirs(d.Pods), unmountInSubdirs(d.Plugins)); err != nil {
		return err
	}
	unlock, err := d.lock()
	if err != nil {
		return err
	}
	defer unlock()
	var errs []error
	var dirs []string
	for _, m := range d.mounts() {
		if !m.mounted() && !m.stale() {
			continue // keep the directory: a kubelet may be watching it, even if it is empty
		}
		dirs = append(dirs, m.target)
		if err := unix.Unmount(m.target, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil {
			errs = append(errs, fmt.Errorf("unmount %s: %w", m.target, err))
		}
	}
	if len(dirs) > 0 {
		dirs = append(dirs, filepath.Join(d.Root, Kubelet))
	}
	if reserved(d.Lock) {
		dirs = slices.DeleteFunc(dirs, func(dir string) bool { return filepath.Dir(dir) != filepath.Join(d.Root, Kubelet) })
	}
	for _, dir := range dirs {
		err := unix.Rmdir(dir) // fails for non-empty directories and symlinks, which must be kept
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOTEMPTY) && !errors.Is(err, unix.EBUSY) && !errors.Is(err, unix.ENOTDIR) {
			errs = append(errs, fmt.Errorf("remove %s: %w", dir, err))
		}
	}
	return errors.Join(append(errs, undoShared(d.Pods, unix.MNT_DETACH), undoShared(d.Plugins, unix.MNT_DETACH))...)
}

// lock takes the host-wide lock that stops clusters from changing the well-known paths concurrently.
func (d Dirs) lock() (unlock func(), err error) {
	if err := os.MkdirAll(d.Lock, 0o711); err != nil {
		return nil, err
	}
	return filelock.Dir(d.Lock)
}
