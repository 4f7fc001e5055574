package pods

import (
	"log/slog"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// LogAttr returns the attributes that name a pod in a log line, the same as the
// kubelet's: pod=namespace/name podUID=….
func LogAttr(pod metav1.Object) slog.Attr {
	// A group without a key is written inline.
	return slog.Group("", "pod", pod.GetNamespace()+"/"+pod.GetName(), "podUID", pod.GetUID())
}
