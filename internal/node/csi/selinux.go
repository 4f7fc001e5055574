package csi

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/selinux/go-selinux"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/sys/mounts"
	"github.com/proa-project/proa/internal/sys/sepolicy"
)

// contextOption gives all files of a filesystem one SELinux label, without changing them (KEP-1710).
const contextOption = "context="

// labelling is how a volume's files get a pod's SELinux label. With the zero value they keep theirs, as on hosts without
// SELinux.
type labelling struct {
	Context   string `json:"seLinuxMountContext,omitempty"`     // the label to mount the volume with
	Recursive bool   `json:"seLinuxRecursive,omitempty,string"` // the runtime relabels each file instead
}

// chooseLabelling returns the labelling for publishing the volume in dir. All mounts of a filesystem share its context,
// so it fails while another pod uses a different one. The caller must hold the volume's lock.
func (m *Manager) chooseLabelling(v *Volume, object *storagev1.CSIDriver, dir string) (labelling, error) {
	base, err := m.fileLabel()
	if base == "" || v.block() {
		return labelling{}, err
	}
	switch own, err := readRecord(dir); {
	case err != nil:
		return labelling{}, err
	case own != nil: // the volume may be staged already
		return own.labelling, nil
	case v.Inline != nil:
		return labelling{Recursive: true}, nil
	}
	label, err := v.wantedLabel(object, base)
	if err != nil {
		return labelling{}, err
	}
	users, err := m.users(volumeID{v.driver(), v.handle()})
	if err != nil {
		return labelling{}, err
	}
	for _, other := range users {
		if other.Context != label {
			return labelling{}, fmt.Errorf("conflicting SELinux labels of volume %s: %q and %q", v.Name, other.Context, label)
		}
	}
	return labelling{Context: label, Recursive: label == ""}, nil
}

// wantedLabel returns the mount label that the pod's containers need, or "" for none. base is the policy's default.
func (v *Volume) wantedLabel(object *storagev1.CSIDriver, base string) (string, error) {
	pod := ptr.Deref(v.Pod.Spec.SecurityContext, v1.PodSecurityContext{})
	if !v.acceptsLabel(object) || ptr.Deref(pod.SELinuxChangePolicy, "") == v1.SELinuxChangePolicyRecursive {
		return "", nil
	}
	defaults, err := selinux.NewContext(base)
	if err != nil {
		return "", err
	}
	wanted, inherited := "", ptr.Deref(pod.SELinuxOptions, v1.SELinuxOptions{})
	for _, c := range v.containers() {
		// As in the runtime, a container inherits each unset field from the pod.
		o := ptr.Deref(ptr.Deref(c.SecurityContext, v1.SecurityContext{}).SELinuxOptions, inherited)
		o.User, o.Level = cmp.Or(o.User, inherited.User), cmp.Or(o.Level, inherited.Level)
		if o.Level == "" { // the runtime chooses the level later
			continue
		}
		if err := sepolicy.CheckFields(o.User, o.Role, o.Type, o.Level); err != nil {
			return "", err
		}
		label := selinux.Context{"user": cmp.Or(o.User, defaults["user"]), "role": defaults["role"], "type": defaults["type"], "level": o.Level}.Get()
		if wanted != "" && wanted != label {
			return "", fmt.Errorf("multiple SELinux labels found: %s,%s", wanted, label)
		}
		wanted = label
	}
	return wanted, nil
}

// acceptsLabel reports whether the driver can mount the volume with a label, and its mount options have none.
func (v *Volume) acceptsLabel(object *storagev1.CSIDriver) bool {
	return object != nil && ptr.Deref(object.Spec.SELinuxMount, false) &&
		!strings.Contains(","+strings.Join(v.Persistent.Spec.MountOptions, ","), ","+contextOption)
}

// containers returns the containers that mount a PersistentVolume, under any name. It omits ephemeral containers,
// which are added after the volume is mounted.
func (v *Volume) containers() []v1.Container {
	spec, names := &v.Pod.Spec, map[string]bool{}
	for i := range spec.Volumes {
		names[spec.Volumes[i].Name] = pods.ClaimName(v.Pod, &spec.Volumes[i]) == v.Persistent.Spec.ClaimRef.Name
	}
	return slices.DeleteFunc(slices.Concat(spec.InitContainers, spec.Containers), func(c v1.Container) bool {
		return !slices.ContainsFunc(c.VolumeMounts, func(m v1.VolumeMount) bool { return names[m.Name] })
	})
}

// needsRelabel reports whether the runtime must relabel the volume that is published in dir. Its filesystem must be
// writable and have a label for each file, which the kernel shows as the option seclabel.
func (m *Manager) needsRelabel(v *Volume, dir string) (bool, error) {
	if base, err := m.fileLabel(); base == "" || v.ReadOnly {
		return false, err
	}
	if r, err := readRecord(dir); r == nil || !r.Recursive {
		return false, err
	}
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return false, err
	}
	mount, err := mounts.Containing(v.path(dir))
	if err != nil {
		return false, fmt.Errorf("check for SELinux support: %w", err)
	}
	options := strings.Split(mount.Options+","+mount.VFSOptions, ",")
	return slices.Contains(options, "seclabel") && !slices.Contains(options, "ro"), nil
}
