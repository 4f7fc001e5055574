package volume

import (
	"slices"

	v1 "k8s.io/api/core/v1"
)

// Kind is the kind of an API object that a volume references.
type Kind string

// Kinds of API objects that volumes can reference.
const (
	ConfigMap          Kind = "configmap"
	Secret             Kind = "secret"
	ClusterTrustBundle Kind = "clustertrustbundle"
	// SignerBundles selects all ClusterTrustBundles whose signer name is Ref.Name.
	SignerBundles Kind = "signer"
)

// Ref names one object; Namespace is empty for cluster-wide kinds.
type Ref struct {
	Kind            Kind
	Namespace, Name string
}

// usedVolumes returns the volumes that some container uses. As in the kubelet, unused volumes are not set up, so a missing
// ConfigMap for an unused volume does not block the pod.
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
