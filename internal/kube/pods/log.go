package pods

import (
	"log/slog"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// LogAttr returns the log attributes that identify a pod, in the kubelet's format: pod=namespace/name podUID=….
func LogAttr(pod metav1.Object) slog.Attr {
	// The group has no name, so slog writes its attributes at the top level.
	return slog.Group("", "pod", pod.GetNamespace()+"/"+pod.GetName(), "podUID", pod.GetUID())
}
