package volume

import (
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
)

// groupAnnotation on a PersistentVolume names a group that has access to its files.
const groupAnnotation = "pv.beta.kubernetes.io/gid"

// Groups returns the supplemental groups that the pod's PersistentVolumes ask for. Invalid values are ignored.
func (m *Manager) Groups(pod *v1.Pod) (groups []int64) {
	for i := range pod.Spec.Volumes {
		v := m.volumeOf(pod.UID, pod.Spec.Volumes[i].Name)
		if v == nil || v.persistent == nil {
			continue
		}
		if gid, err := strconv.ParseUint(v.persistent.Annotations[groupAnnotation], 10, 31); err == nil {
			groups = append(groups, int64(gid))
		}
	}
	return groups
}

// mountOptions returns a volume's mount options. The legacy annotation takes precedence over the field.
func mountOptions(volume *v1.PersistentVolume) []string {
	if list, set := volume.Annotations[v1.MountOptionAnnotation]; set {
		return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
	}
	return volume.Spec.MountOptions
}
