package stored

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// PodSpec returns the spec of a pod, or that of a workload's template. It returns nil for any other object.
func PodSpec(object runtime.Object) *v1.PodSpec {
	switch o := object.(type) {
	case *v1.Pod:
		return &o.Spec
	case *v1.ReplicationController:
		if o.Spec.Template != nil {
			return &o.Spec.Template.Spec
		}
	case *appsv1.ReplicaSet:
		return &o.Spec.Template.Spec
	case *appsv1.Deployment:
		return &o.Spec.Template.Spec
	case *appsv1.StatefulSet:
		return &o.Spec.Template.Spec
	case *appsv1.DaemonSet:
		return &o.Spec.Template.Spec
	case *batchv1.Job:
		return &o.Spec.Template.Spec
	case *batchv1.CronJob:
		return &o.Spec.JobTemplate.Spec.Template.Spec
	}
	return nil
}

// WrittenOutside returns the names of the volumes in which a copy of a pod would write to the original's files.
func WrittenOutside(spec *v1.PodSpec) (names []string) {
	for _, v := range spec.Volumes {
		if isSharedWritable(v.VolumeSource) && isWritten(spec, v.Name) {
			names = append(names, v.Name)
		}
	}
	return names
}

// isSharedWritable reports whether a volume's data may be outside its pod, and can be changed. Claims have their own rules.
func isSharedWritable(s v1.VolumeSource) bool {
	switch {
	case s.NFS != nil:
		return !s.NFS.ReadOnly
	case s.CSI != nil: // only the driver knows whether its attributes name a share
		return s.CSI.ReadOnly == nil || !*s.CSI.ReadOnly
	}

	// Zero the sources that belong to the pod, and claims. Anything left is a host's path, a disk or a share.
	s.EmptyDir = nil
	s.GitRepo = nil
	s.Image = nil
	s.Secret = nil
	s.ConfigMap = nil
	s.DownwardAPI = nil
	s.Projected = nil
	s.PersistentVolumeClaim = nil
	s.Ephemeral = nil
	return s != v1.VolumeSource{}
}

func isWritten(spec *v1.PodSpec, volume string) bool {
	return slices.ContainsFunc(slices.Concat(spec.InitContainers, spec.Containers), func(c v1.Container) bool {
		return slices.ContainsFunc(c.VolumeMounts, func(m v1.VolumeMount) bool { return m.Name == volume && !m.ReadOnly })
	})
}
