package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/moby/sys/userns"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	mount "k8s.io/mount-utils"
	"k8s.io/utils/exec"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/sys/beneath"
)

const localPlugin = "kubernetes.io~local-volume"

// local is the volume type for a local PersistentVolume: a directory or block device on this node. A device is either
// passed to containers as a raw device or mounted as a file system.
type local struct {
	path string
	// fsType is the device's file system type. Empty means ext4.
	fsType string
	// ignoresGroup is set for a built-in volume of the type hostPath, to which fsGroup does not apply.
	ignoresGroup bool

	// setUp sets the remaining fields.
	file      nodeFile // where path leads
	device    bool
	holdsPods bool                // see Config.holdsPods
	options   beneath.BindOptions // of the mount on the volume's directory
}

var (
	_ volumeType = (*local)(nil)
	_ expandable = (*local)(nil)
)

func (*local) plugin() string { return localPlugin }

func (l *local) hostPath(v *podVolume) (string, error) {
	if v.block() {
		return l.file.host, nil
	}
	return v.dir, nil
}

// source returns what containers mount. That is the directory's own name where possible, because runtimes go by name
// when they refuse to relabel a system directory. It is the pod's mount if the name now leads elsewhere, or if a pod
// could place a symlink in it, unless that mount lacks the file systems below the directory.
func (l *local) source(v *podVolume) (mountSource, error) {
	source := mountSource{path: v.dir, protected: l.file.readOnly}
	builtIn := localpath.Directory(v.persistent, v.node.Storage) != ""
	if builtIn || l.device || (l.file.root != "" && !l.holdsPods) {
		return source, nil
	}

	current, err := l.file.open()
	if errors.Is(err, fs.ErrNotExist) {
		return source, nil
	} else if err != nil {
		return source, err
	}
	defer current.Close()

	same, _, err := isMountOf(v.dir, current.Info())
	if same {
		source.path = l.file.host
	}
	return source, err
}

// setUp checks the directory or device, and mounts it on the volume's directory unless it is a raw device.
func (l *local) setUp(ctx context.Context, m *Manager, v *podVolume, _ *inputs) error {
	source, err := l.open(v)
	if errors.Is(err, fs.ErrNotExist) {
		return l.missing(v)
	} else if err != nil {
		return err
	}
	defer source.Close()

	l.device, l.options = isBlockDevice(source.Info()), bindOptions(v)
	l.holdsPods = v.node.holdsPods(l.file)
	// The kubelet's mount is not recursive, but pods of earlier releases keep data in the file systems below the path.
	l.options.Recursive, l.options.Private = !l.holdsPods, l.holdsPods
	if l.file.readOnly {
		v.readOnly, l.options.ReadOnly = true, true
		l.options.Private = true // later mounts would arrive writable
	}
	switch {
	case v.block() && !l.device:
		return fmt.Errorf("local volume %s is not a block device", l.path)
	case v.block():
		return nil
	case !l.device && !source.Info().IsDir():
		return fmt.Errorf("local volume %s is neither a directory nor a block device", l.path)
	}

	staging := v.dirIn(pluginsDir)
	if err := removeMountPoint(staging); err != nil { // left by a crash
		return err
	}
	same, isMount, err := isMountOf(v.dir, source.Info())
	if err != nil || same || (isMount && l.device) {
		return err
	}
	if l.device {
		unlock, err := m.formatting.Lock(ctx, source.Info().Sys().(*syscall.Stat_t).Rdev)
		if err != nil {
			return err
		}
		defer unlock()
	}
	err = l.mount(v, source, staging)
	m.reportNestedMounts(v)
	return errors.Join(err, removeMountPoint(staging))
}

// missing returns the error for a path that does not exist. A built-in volume had one, so its claim is to be held.
func (l *local) missing(v *podVolume) error {
	if localpath.Directory(v.persistent, v.node.Storage) == "" {
		return fmt.Errorf("path %q does not exist", l.path)
	}
	if v.node.CheckData != nil {
		v.node.CheckData(v.pod.Namespace, v.claim)
	}
	return fmt.Errorf("the volume's data is missing from %q", l.path)
}

func (l *local) open(v *podVolume) (_ *beneath.Handle, err error) {
	if localpath.Directory(v.persistent, v.node.Storage) != "" {
		l.file = nodeFile{host: l.path} // the built-in class is never redirected
	} else if l.file, err = v.node.resolve(l.path); err != nil {
		return nil, err
	}
	return l.file.open()
}

// mount mounts the volume at staging, applies fsGroup there unless other pods already use the volume, and then binds it
// on the volume's directory. That comes last because it hides the directory's "fsGroup not yet applied" flag. It also
// lets one pod have a device read-only while another writes to it.
func (l *local) mount(v *podVolume, source *beneath.Handle, staging string) error {
	if err := l.stage(v, source, staging); err != nil {
		return err
	}
	// The source may have been replaced since it was mounted.
	if err := unmountBelow(v.dir); err != nil {
		return err
	}

	err := onFirstMount(v.dir, func() error {
		if v.shared || l.options.ReadOnly || l.ignoresGroup {
			return nil
		}
		return setGroup(staging, fsGroup(v.pod), false, changePolicy(v.pod))
	})
	if err != nil {
		return err
	}

	staged, err := beneath.Pin(staging)
	if err != nil {
		return err
	}
	defer staged.Close()
	return staged.Bind(v.dir, l.options)
}

func (l *local) stage(v *podVolume, source *beneath.Handle, staging string) error {
	if err := os.MkdirAll(staging, volumeDirMode); err != nil {
		return err
	}
	if l.device {
		return l.mountDevice(v, staging)
	}
	return source.Bind(staging, l.options)
}

// bindOptions returns the options of the pod's mount of a claim. The pod's volumes that name the same claim share that
// mount, so it allows what any of them needs.
func bindOptions(v *podVolume) beneath.BindOptions {
	writable, bidirectional := false, false
	for i := range v.pod.Spec.Volumes {
		vol := &v.pod.Spec.Volumes[i]
		if pods.ClaimName(v.pod, vol) == v.claim {
			writable = writable || vol.PersistentVolumeClaim == nil || !vol.PersistentVolumeClaim.ReadOnly
			bidirectional = bidirectional || isBidirectional(v.pod, vol.Name)
		}
	}
	return beneath.BindOptions{ReadOnly: !writable || hasMountOption(v.persistent, "ro"), Bidirectional: bidirectional}
}

func isBidirectional(pod *v1.Pod, volume string) bool {
	for _, c := range allContainers(pod) {
		for _, m := range c.VolumeMounts {
			if m.Name == volume && ptr.Deref(m.MountPropagation, "") == v1.MountPropagationBidirectional {
				return true
			}
		}
	}
	return false
}

func hasMountOption(volume *v1.PersistentVolume, option string) bool {
	all := strings.Split(strings.Join(mountOptions(volume), ","), ",") // an entry may hold several options
	return slices.Contains(all, option)
}

// atimeOptions returns the mount options of a local directory that apply in containers: those for access times. The
// others have no effect upstream either, because runc resets them. It returns none if the node or the pod is in a user
// namespace, where the kernel locks the access time flags and the container would fail to start.
func (l *local) atimeOptions(v *podVolume) (options []string) {
	if l.device || userns.RunningInUserNS() || !ptr.Deref(v.pod.Spec.HostUsers, true) {
		return nil
	}
	// These modes are mutually exclusive, and listed in mount(2)'s order of precedence.
	for _, mode := range []string{"strictatime", "noatime", "relatime"} {
		if hasMountOption(v.persistent, mode) {
			options = append(options, mode)
			break
		}
	}
	if hasMountOption(v.persistent, "nodiratime") {
		options = append(options, "nodiratime")
	}
	return options
}

// mountDevice mounts the device's file system at target, formatting the device first if it is empty. Each pod has a
// mount of its own; the kernel shares the file system between them.
func (l *local) mountDevice(v *podVolume, target string) error {
	mounter := mount.NewSafeFormatAndMount(mount.NewWithoutSystemd(""), exec.New())
	if l.options.ReadOnly {
		if format, err := mounter.GetDiskFormat(l.file.host); err != nil || format == "" {
			return cmp.Or(err, fmt.Errorf("%s has no file system, and a read-only volume is never formatted", l.path))
		}
	}
	return mounter.FormatAndMount(l.file.host, target, l.fsType, mountOptions(v.persistent))
}

// expander returns a function that expands the file system on a device that has grown. Directories and raw devices need no
// resizing, so for them the function only marks the claim's expansion as complete.
func (l *local) expander(m *Manager, v *podVolume) func(context.Context) error {
	if m.cfg.Claims == nil || v.readOnly || localpath.Directory(v.persistent, m.cfg.Storage) != "" {
		return nil
	}
	pod, name, block, target := v.pod, v.persistent.Name, v.block(), v.dir
	return func(ctx context.Context) error {
		return m.cfg.Claims.Expand(ctx, pod, name, func(*v1.PersistentVolume, resource.Quantity) error {
			if block || !l.device {
				return nil
			}
			_, err := mount.NewResizeFs(exec.New()).Resize(l.file.host, target)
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
