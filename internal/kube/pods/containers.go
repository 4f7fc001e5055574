package pods

import (
	"slices"

	v1 "k8s.io/api/core/v1"
)

// ContainerField returns the field of the pod's spec that has the container with this name: initContainers,
// ephemeralContainers or containers.
func ContainerField(spec *v1.PodSpec, name string) string {
	switch {
	case slices.ContainsFunc(spec.InitContainers, func(c v1.Container) bool { return c.Name == name }):
		return "initContainers"
	case slices.ContainsFunc(spec.EphemeralContainers, func(c v1.EphemeralContainer) bool { return c.Name == name }):
		return "ephemeralContainers"
	}
	return "containers"
}
