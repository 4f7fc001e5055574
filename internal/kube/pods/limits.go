package pods

import v1 "k8s.io/api/core/v1"

// EffectiveLimits returns the limits that apply to a container's CPU, memory and ephemeral storage: its own, else
// the pod's, else the node's allocatable amount. Other resources are as the container specifies. The downward API
// shows these values.
func EffectiveLimits(pod *v1.Pod, c *v1.Container, allocatable v1.ResourceList) v1.ResourceList {
	limits := v1.ResourceList{}
	for name, limit := range c.Resources.Limits {
		limits[name] = limit
	}
	outer := []v1.ResourceList{allocatable}
	if pod.Spec.Resources != nil {
		outer = []v1.ResourceList{pod.Spec.Resources.Limits, allocatable}
	}
	for _, name := range []v1.ResourceName{v1.ResourceCPU, v1.ResourceMemory, v1.ResourceEphemeralStorage} {
		for _, list := range outer {
			if own, set := limits[name]; set && !own.IsZero() {
				break
			}
			if limit, set := list[name]; set {
				limits[name] = limit
			}
		}
	}
	return limits
}
