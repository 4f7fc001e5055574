package pods

import (
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
)

// SameForDownwardAPI reports whether two versions of a pod agree in the mutable fields that a
// downward API volume can contain: labels, annotations and resources.
func SameForDownwardAPI(a, b *v1.Pod) bool {
	sameResources := func(x, y v1.Container) bool { return equality.Semantic.DeepEqual(x.Resources, y.Resources) }
	return a == b || maps.Equal(a.Labels, b.Labels) && maps.Equal(a.Annotations, b.Annotations) &&
		equality.Semantic.DeepEqual(a.Spec.Resources, b.Spec.Resources) &&
		slices.EqualFunc(a.Spec.InitContainers, b.Spec.InitContainers, sameResources) &&
		slices.EqualFunc(a.Spec.Containers, b.Spec.Containers, sameResources)
}
