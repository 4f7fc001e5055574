// Package storageclass determines the default StorageClass.
package storageclass

import storagev1 "k8s.io/api/storage/v1"

// The annotations of default classes, in the current and the old form.
const (
	DefaultAnnotation = "storageclass.kubernetes.io/is-default-class"
	oldAnnotation     = "storageclass.beta.kubernetes.io/is-default-class"
)

// IsDefault reports whether a class is marked as a default one.
func IsDefault(c *storagev1.StorageClass) bool {
	return c.Annotations[DefaultAnnotation] == "true" || c.Annotations[oldAnnotation] == "true"
}

// Default returns the class that claims without a class get: the newest of several default classes, or the first by name
// among equally old ones. It is nil if there is none.
func Default(classes []*storagev1.StorageClass) (d *storagev1.StorageClass) {
	for _, c := range classes {
		switch {
		case !IsDefault(c):
		case d == nil, d.CreationTimestamp.Before(&c.CreationTimestamp), d.CreationTimestamp.Equal(&c.CreationTimestamp) && c.Name < d.Name:
			d = c
		}
	}
	return d
}
