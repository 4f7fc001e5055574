// Package podimages lists the images that a pod uses.
package podimages

import (
	"slices"

	"github.com/distribution/reference"
	v1 "k8s.io/api/core/v1"
)

// Use is a reference to an image from a container or an image volume.
type Use struct {
	Container string // "" for a volume
	Image     string // the image name as written in the pod spec
	Policy    v1.PullPolicy
}

// Of returns the images of all containers and image volumes.
func Of(pod *v1.Pod) (uses []Use) {
	for _, list := range [][]v1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			uses = append(uses, Use{list[i].Name, list[i].Image, list[i].ImagePullPolicy})
		}
	}
	for i := range pod.Spec.EphemeralContainers {
		c := &pod.Spec.EphemeralContainers[i]
		uses = append(uses, Use{c.Name, c.Image, c.ImagePullPolicy})
	}
	for i := range pod.Spec.Volumes {
		if source := pod.Spec.Volumes[i].Image; source != nil {
			uses = append(uses, Use{Image: source.Reference, Policy: source.PullPolicy})
		}
	}
	return uses
}

// Named returns the pod's image references that match any of the fully qualified names, such as
// docker.io/library/nginx:latest.
func Named(pod *v1.Pod, names []string) []Use {
	return slices.DeleteFunc(Of(pod), func(u Use) bool {
		named, err := reference.ParseDockerRef(u.Image)
		return err != nil || !slices.Contains(names, named.String())
	})
}
