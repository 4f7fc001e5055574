package podspec

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
)

// DropDisabledFields clears the fields of features that are off by default in v1.37, as
// upstream does. It is called when an object with a pod spec is created or updated,
// before validation.
//
// lifecycle.stopSignal is kept, because proa's node agent supports it even though its feature gate is off upstream. It
// is dropped only where the field is not allowed, such as in a pod without spec.os. Validation would otherwise reject
// such a pod, which upstream accepts.
func DropDisabledFields(spec *v1.PodSpec, annotations map[string]string) {
	spec.SchedulingGroup = nil
	spec.EvictionResponders = nil
	dropUnusableStopSignals(spec)
	for c := range All(spec) {
		for _, p := range []*v1.Probe{c.LivenessProbe, c.ReadinessProbe, c.StartupProbe} {
			dropProbeFields(p)
		}
		if c.Lifecycle != nil {
			for _, h := range []*v1.LifecycleHandler{c.Lifecycle.PostStart, c.Lifecycle.PreStop} {
				if h != nil && h.HTTPGet != nil {
					h.HTTPGet.Protocol = nil
				}
			}
		}
		for i := range c.VolumeMounts {
			c.VolumeMounts[i].BindMountOptions = nil
		}
	}
	for i := range spec.Volumes {
		dropVolumeFields(&spec.Volumes[i])
	}
	for _, key := range initContainerAnnotations {
		delete(annotations, key)
	}
}

// dropUnusableStopSignals clears the stop signals of pods that don't set spec.os, and of containers that can't have a lifecycle.
func dropUnusableStopSignals(spec *v1.PodSpec) {
	regular := sets.Set[string]{}
	for i := range spec.Containers {
		regular.Insert(spec.Containers[i].Name)
	}
	longRunning := func(c *v1.Container) bool { return IsSidecar(c) || regular.Has(c.Name) }
	for c := range All(spec) {
		if c.Lifecycle == nil || c.Lifecycle.StopSignal == nil || spec.OS != nil && longRunning(c) {
			continue
		}
		if c.Lifecycle.StopSignal = nil; *c.Lifecycle == (v1.Lifecycle{}) {
			c.Lifecycle = nil
		}
	}
}

// DropDisabledTemplateFields clears the fields of disabled features in a pod template.
func DropDisabledTemplateFields(template *v1.PodTemplateSpec) {
	DropDisabledFields(&template.Spec, template.Annotations)
}

// initContainerAnnotations are the legacy annotations that predate spec.initContainers.
var initContainerAnnotations = []string{
	"pod.beta.kubernetes.io/init-containers",
	"pod.alpha.kubernetes.io/init-containers",
	"pod.beta.kubernetes.io/init-container-statuses",
	"pod.alpha.kubernetes.io/init-container-statuses",
}

func dropProbeFields(p *v1.Probe) {
	if p == nil {
		return
	}
	if p.HTTPGet != nil {
		p.HTTPGet.Protocol = nil
	}
	if p.GRPC != nil {
		p.GRPC.Mode = nil
	}
}

func dropVolumeFields(v *v1.Volume) {
	if v.EmptyDir != nil {
		v.EmptyDir.Mode = nil
	}
	if v.Secret != nil {
		v.Secret.DefaultUser = nil
		dropUsers(v.Secret.Items)
	}
	if v.ConfigMap != nil {
		v.ConfigMap.DefaultUser = nil
		dropUsers(v.ConfigMap.Items)
	}
	if v.DownwardAPI != nil {
		v.DownwardAPI.DefaultUser = nil
		dropFileUsers(v.DownwardAPI.Items)
	}
	if v.Projected != nil {
		v.Projected.DefaultUser = nil
		for i := range v.Projected.Sources {
			dropSourceUsers(&v.Projected.Sources[i])
		}
	}
}

func dropSourceUsers(s *v1.VolumeProjection) {
	if s.Secret != nil {
		dropUsers(s.Secret.Items)
	}
	if s.ConfigMap != nil {
		dropUsers(s.ConfigMap.Items)
	}
	if s.DownwardAPI != nil {
		dropFileUsers(s.DownwardAPI.Items)
	}
	if s.ServiceAccountToken != nil {
		s.ServiceAccountToken.User = nil
	}
	if s.ClusterTrustBundle != nil {
		s.ClusterTrustBundle.User = nil
	}
	if s.PodCertificate != nil {
		s.PodCertificate.User = nil
	}
}

func dropUsers(items []v1.KeyToPath) {
	for i := range items {
		items[i].User = nil
	}
}

func dropFileUsers(items []v1.DownwardAPIVolumeFile) {
	for i := range items {
		items[i].User = nil
	}
}
