// Package storageclass determines the default StorageClass.
package storageclass

import storagev1 "k8s.io/api/storage/v1"

// These annotations mark a StorageClass as the default. The second is the deprecated beta form.
const (
	DefaultAnnotation = "storageclass.kubernetes.io/is-default-class"
	oldAnnotation     = "storageclass.beta.kubernetes.io/is-default-class"
)

// IsDefault reports whether a class is marked as a default one.
func IsDefault(c *storagev1.StorageClass) bool {
	return c.Annotations[DefaultAnnotation] == "true" || c.Annotations[oldAnnotation] == "true"
}

// Default returns the default StorageClass, or nil if there is none. If several classes are marked as default, the
// newest wins, with ties broken by name.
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
