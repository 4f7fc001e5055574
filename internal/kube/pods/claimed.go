package pods

import (
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
)

// WithoutClaimed returns the pod without the extended resources that a scheduler-generated ResourceClaim provides,
// since neither node capacity nor a device plugin backs them. It does not modify pod.
func WithoutClaimed(pod *v1.Pod) *v1.Pod {
	status := pod.Status.ExtendedResourceClaimStatus
	if status == nil {
		return pod
	}
	out := *pod
	for _, list := range []*[]v1.Container{&out.Spec.InitContainers, &out.Spec.Containers} {
		*list = slices.Clone(*list)
		for i := range *list {
			c := &(*list)[i]
			c.Resources.Requests, c.Resources.Limits = maps.Clone(c.Resources.Requests), maps.Clone(c.Resources.Limits)
			for _, m := range status.RequestMappings {
				if m.ContainerName == c.Name {
					delete(c.Resources.Requests, v1.ResourceName(m.ResourceName))
					delete(c.Resources.Limits, v1.ResourceName(m.ResourceName))
				}
			}
		}
	}
	return &out
}
