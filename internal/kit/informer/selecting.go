package informer

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/client-go/tools/cache"
)

// selected is an index of the objects that select others, by one of the labels that they ask for.
const selected = "selected"

// Selecting returns a function that finds the objects of an informer that select a pod with these labels, without a look at
// all objects of the namespace. They must not be changed.
func Selecting[T metav1.Object](informer cache.SharedIndexInformer, selectorOf func(T) labels.Selector) (find func(namespace string, pod map[string]string) []T, err error) {
	return SelectingIn(informer, T.GetNamespace, selectorOf)
}

// SelectingIn is like Selecting, for objects that are grouped by something else than their namespace. A scope has no slash.
func SelectingIn[T any](informer cache.SharedIndexInformer, scopeOf func(T) string, selectorOf func(T) labels.Selector) (find func(scope string, set map[string]string) []T, err error) {
	asking, err := Index(informer, selected, func(o T) []string {
		requirements, selectable := selectorOf(o).Requirements()
		if !selectable {
			return nil
		}
		return []string{selectorKey(scopeOf(o), requirements)}
	})
	return func(scope string, set map[string]string) (candidates []T) {
		for _, key := range labelKeys(scope, set) {
			candidates = append(candidates, asking(key)...)
		}
		return slices.DeleteFunc(candidates, func(o T) bool { return !selectorOf(o).Matches(labels.Set(set)) })
	}, err
}

// labelKeys returns index keys for a set of labels. The selectorKey of each selector that matches the set is among them.
func labelKeys(scope string, set map[string]string) []string {
	keys := append(make([]string, 0, len(set)+1), scope)
	for name, value := range set {
		keys = append(keys, scope+"/"+name+"="+value)
	}
	return keys
}

// selectorKey returns the key of a label that everything selected has, or that of the whole scope if there is none.
func selectorKey(scope string, requirements labels.Requirements) string {
	for _, r := range requirements {
		if o := r.Operator(); len(r.ValuesUnsorted()) == 1 && (o == selection.Equals || o == selection.DoubleEquals || o == selection.In) {
			return scope + "/" + r.Key() + "=" + r.ValuesUnsorted()[0]
		}
	}
	return scope
}
