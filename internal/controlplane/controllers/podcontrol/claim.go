package podcontrol

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// Claims groups objects by their relation to an owner.
type Claims[T metav1.Object] struct {
	Owned   []T
	Adopt   []T // orphans that match the owner's selector
	Release []T // owned objects that no longer match the selector
}

// Classify groups objects by their relation to an owner. An owner that is being deleted neither adopts nor releases
// objects. Objects that are being deleted are not adopted.
func Classify[T metav1.Object](owner metav1.Object, matches func(T) bool, objects []T) Claims[T] {
	var c Claims[T]
	leaving := owner.GetDeletionTimestamp() != nil
	for _, o := range objects {
		ref := metav1.GetControllerOfNoCopy(o)
		switch {
		case ref != nil && ref.UID != owner.GetUID():
		case ref != nil && matches(o):
			c.Owned = append(c.Owned, o)
		case ref != nil && !leaving:
			c.Release = append(c.Release, o)
		case ref == nil && !leaving && matches(o) && o.GetDeletionTimestamp() == nil && o.GetNamespace() == owner.GetNamespace():
			c.Adopt = append(c.Adopt, o)
		}
	}
	return c
}

// BySelector returns a function that matches objects by their labels.
func BySelector[T metav1.Object](selector labels.Selector) func(T) bool {
	return func(o T) bool { return selector.Matches(labels.Set(o.GetLabels())) }
}
