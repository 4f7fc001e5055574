package podimages

import (
	"slices"

	v1 "k8s.io/api/core/v1"
)

// Loaded is an image that was put on some nodes without a registry.
type Loaded struct {
	Tags  []string
	IDs   []string // its ID and its names with a digest, any of which can be a container's imageID
	Nodes []string
}

// Obstacle is why a pod that names a loaded image does not run it.
type Obstacle int

// The values of an Obstacle.
const (
	None         Obstacle = iota // the pod runs the image, is about to, or does not name it
	NotRestarted                 // a container still runs the image that had the tag before
	AlwaysPulls                  // a container takes the image from its registry
	OtherNode                    // the pod's node did not get the image
)

// ObstacleOf returns the obstacle that must be removed first.
func (l Loaded) ObstacleOf(pod *v1.Pod) (worst Obstacle) {
	if pod.DeletionTimestamp != nil || pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed {
		return None
	}
	for _, use := range Named(pod, l.Tags) {
		switch id := imageID(pod, use.Container); {
		case slices.Contains(l.IDs, id):
		case pod.Spec.NodeName != "" && !slices.Contains(l.Nodes, pod.Spec.NodeName):
			return OtherNode
		case use.Policy == v1.PullAlways:
			worst = AlwaysPulls
		case id != "":
			worst = max(worst, NotRestarted)
		}
	}
	return worst
}

// imageID returns "" for a container that has never started.
func imageID(pod *v1.Pod, container string) string {
	statuses := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
	if i := slices.IndexFunc(statuses, func(s v1.ContainerStatus) bool { return s.Name == container }); i >= 0 {
		return statuses[i].ImageID
	}
	return ""
}
