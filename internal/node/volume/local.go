package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/moby/sys/userns"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	mount "k8s.io/mount-utils"
	"k8s.io/utils/exec"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/kube/localpath"
)

const localPlugin = "kubernetes.io~local-volume"

// local is the volume type for a local PersistentVolume: a directory or block device on this node. A device is either
// passed to containers as a raw device or mounted as a file system.
type local struct {
	path string
	// fsType is the device's file system type. Empty means ext4.
	fsType string
}

var (
	_ volumeType = local{}
	_ expandable = local{}
)

func (local) plugin() string { return localPlugin }

func (l local) hostPath(v *podVolume) (string, error) {
	if info, err := os.Stat(l.path); err == nil && isBlockDevice(info) && !v.block() {
		return l.mountPoint(v), nil
	}
	return l.path, nil
}

// mountPoint returns the subdirectory of v.dir at which the device is mounted. Mounting on v.dir itself would hide its
// sticky bit, which this package uses as a "fsGroup not yet applied" flag.
func (local) mountPoint(v *podVolume) string { return filepath.Join(v.dir, "mount") }

// setUp checks the directory or device, and mounts a device with a file system. It applies fsGroup when the pod first
// mounts the volume, unless other pods already use it.
func (l local) setUp(_ context.Context, _ *Manager, v *podVolume, _ *inputs) error {
	info, err := os.Stat(l.path)
	if err != nil {
		return fmt.Errorf("path %q does not exist", l.path)
	}
	root := l.path
	switch device := isBlockDevice(info); {
	case v.block() && !device:
		return fmt.Errorf("local volume %s is not a block device", l.path)
	case v.block():
		return nil
	case device:
		root = l.mountPoint(v)
		if err := l.mountDevice(v, root); err != nil {
			return err
		}
	case !info.IsDir():
		return fmt.Errorf("local volume %s is neither a directory nor a block device", l.path)
	}
	return onFirstMount(v.dir, func() error {
		if v.shared || v.readOnly {
			return nil
		}
		directory, err := filepath.EvalSymlinks(root) // the path may be a symlink
		if err != nil {
			return err
		}
		return setGroup(directory, fsGroup(v.pod), false, changePolicy(v.pod))
	})
}

// atimeOptions returns the mount options of a local directory that apply in containers: those for access times. The
// others have no effect upstream either, because runc resets them. It returns none if the node or the pod is in a user
// namespace, where the kernel locks the access time flags and the container would fail to start.
func (l local) atimeOptions(v *podVolume) (options []string) {
	if userns.RunningInUserNS() || !ptr.Deref(v.pod.Spec.HostUsers, true) {
		return nil
	}
	if info, err := os.Stat(l.path); err != nil || !info.IsDir() {
		return nil
	}
	all := strings.Split(strings.Join(mountOptions(v.persistent), ","), ",") // an entry may hold several options
	// These modes are mutually exclusive, and listed in mount(2)'s order of precedence.
	for _, mode := range []string{"strictatime", "noatime", "relatime"} {
		if slices.Contains(all, mode) {
			options = append(options, mode)
			break
		}
	}
	if slices.Contains(all, "nodiratime") {
		options = append(options, "nodiratime")
	}
	return options
}

// formatting serializes mountDevice, so that two pods starting concurrently cannot both find a device empty and format it.
var formatting sync.Mutex

// mountDevice mounts the device's file system at target, formatting the device first if it is empty. Each pod has a
// mount of its own; the kernel shares the file system between them.
func (l local) mountDevice(v *podVolume, target string) error {
	formatting.Lock()
	defer formatting.Unlock()
	if err := os.Mkdir(target, volumeDirMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if is, err := mounted(target); err != nil || is {
		return err
	}
	mounter := mount.NewSafeFormatAndMount(mount.NewWithoutSystemd(""), exec.New())
	if v.readOnly {
		if format, err := mounter.GetDiskFormat(l.path); err != nil || format == "" {
			return cmp.Or(err, fmt.Errorf("%s has no file system, and a read-only volume is never formatted", l.path))
		}
	}
	return mounter.FormatAndMount(l.path, target, l.fsType, mountOptions(v.persistent))
}

// expander returns a function that expands the file system on a device that has grown. Directories and raw devices need no
// resizing, so for them the function only marks the claim's expansion as complete.
func (l local) expander(m *Manager, v *podVolume) func(context.Context) error {
	if m.cfg.Claims == nil || v.readOnly || localpath.Directory(v.persistent, m.cfg.Storage) != "" {
		return nil
	}
	pod, name, block, target := v.pod, v.persistent.Name, v.block(), l.mountPoint(v)
	return func(ctx context.Context) error {
		return m.cfg.Claims.Expand(ctx, pod, name, func(*v1.PersistentVolume, resource.Quantity) error {
			if info, err := os.Stat(l.path); err != nil || block || !isBlockDevice(info) {
				return err
			}
			_, err := mount.NewResizeFs(exec.New()).Resize(l.path, target)
			return err
		})
	}
}

func isBlockDevice(info fs.FileInfo) bool {
	return info.Mode()&fs.ModeDevice != 0 && info.Mode()&fs.ModeCharDevice == 0
}

func changePolicy(pod *v1.Pod) *v1.PodFSGroupChangePolicy {
	if pod.Spec.SecurityContext == nil {
		return nil
	}
	return pod.Spec.SecurityContext.FSGroupChangePolicy
}
