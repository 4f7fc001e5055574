package registry

import (
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/runtime/images"
	"github.com/proa-project/proa/internal/runtime/registry/storage"
)

// Inherit lets a cloned image store stand in for the registry of its source, if that has one. The store has pulled
// every tag that was pushed, so the registry's files need not be copied.
func Inherit(from, to layout.Layout) error {
	blobs, err := storage.Digests(dir(from))
	if err != nil {
		return err
	}
	return images.Inherit(from.Images(), to.Images(), addressOf(readNumber(from, portFile)), blobs)
}

// IsAnnouncement reports whether a ConfigMap announces a registry that a server of the cluster hosts.
func IsAnnouncement(m *v1.ConfigMap) bool {
	return m.Namespace == metav1.NamespacePublic && m.Name == hostingName && m.Annotations[nodeAnnotation] != ""
}
