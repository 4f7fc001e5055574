package volume

import (
	"slices"

	v1 "k8s.io/api/core/v1"
)

// Kind is a kind of API object that contents of volumes come from.
type Kind string

// The kinds of objects.
const (
	ConfigMap          Kind = "configmap"
	Secret             Kind = "secret"
	ClusterTrustBundle Kind = "clustertrustbundle"
	// SignerBundles stands for all ClusterTrustBundles of the signer that Ref.Name names.
	SignerBundles Kind = "signer"
)

// Ref names one object; Namespace is empty for cluster-wide kinds.
type Ref struct {
	Kind            Kind
	Namespace, Name string
}

// usedVolumes returns the volumes that a container mounts. Others are not set up, as in upstream: the pod starts although a ConfigMap
// that nobody mounts is missing.
func usedVolumes(pod *v1.Pod) []*v1.Volume {
	used := map[string]bool{}
	for _, c := range allContainers(pod) {
		for _, mount := range c.VolumeMounts {
			used[mount.Name] = true
		}
		for _, device := range c.VolumeDevices {
			used[device.Name] = true
		}
		for _, env := range c.Env {
			if env.ValueFrom != nil && env.ValueFrom.FileKeyRef != nil {
				used[env.ValueFrom.FileKeyRef.VolumeName] = true
			}
		}
	}
	var out []*v1.Volume
	for i := range pod.Spec.Volumes {
		if used[pod.Spec.Volumes[i].Name] {
			out = append(out, &pod.Spec.Volumes[i])
		}
	}
	return out
}

// Needs returns the distinct API objects that the contents of the pod's volumes come from.
func Needs(pod *v1.Pod) []Ref {
	var refs []Ref
	for _, vol := range usedVolumes(pod) {
		kind, _, err := podVolumeType(vol)
		if contents, is := kind.(contentVolume); is && err == nil {
			for _, ref := range contents.objects(pod.Namespace) {
				if ref.Name != "" && !slices.Contains(refs, ref) {
					refs = append(refs, ref)
				}
			}
		}
	}
	return refs
}
