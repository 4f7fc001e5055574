package podlife

import (
	"maps"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Pod annotations that the node sets.
const (
	AnnotationSource = "kubernetes.io/config.source" // where the pod came from: "api", "file" or "http"
	AnnotationSeen   = "kubernetes.io/config.seen"   // when the node first saw the pod
	AnnotationMirror = "kubernetes.io/config.mirror" // on a mirror pod: the static pod's UID
)

const sourceAPI = "api"

// FromAPI returns a shallow copy of an API pod with the config.source and config.seen annotations
// overwritten. Users can forge these annotations, so every API pod must pass through FromAPI before
// anything reads them.
func FromAPI(object *v1.Pod, seen string) *v1.Pod {
	pod := *object
	pod.Annotations = make(map[string]string, len(object.Annotations)+2)
	maps.Copy(pod.Annotations, object.Annotations)
	pod.Annotations[AnnotationSource], pod.Annotations[AnnotationSeen] = sourceAPI, seen
	return &pod
}

// IsStatic reports whether the pod came from a file or URL rather than from the API server. A pod from
// the API must pass through FromAPI first.
func IsStatic(pod *v1.Pod) bool {
	source := pod.Annotations[AnnotationSource]
	return source != "" && source != sourceAPI
}

// Mirrors reports whether mirror is an up-to-date mirror pod for the static pod with the given UID. The UID identifies
// the version of the manifest. A Succeeded or Failed mirror pod can never become Running again, so it is valid only if
// the static pod has also terminated (terminal is true).
func Mirrors(mirror *v1.Pod, static types.UID, terminal bool) bool {
	phase := mirror.Status.Phase
	return mirror.Annotations[AnnotationMirror] == string(static) && mirror.DeletionTimestamp == nil &&
		(terminal || phase != v1.PodSucceeded && phase != v1.PodFailed)
}
