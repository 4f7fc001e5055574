package informer

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/selectors"
)

// selected is the name of an informer index for objects that have a label selector, such as Services. Each object is
// indexed under one of the labels that its selector requires.
const selected = "selected"

// Selecting returns a function that finds the informer's objects, such as Services, whose selector matches a pod's
// labels, without scanning the namespace. Callers must not modify the objects.
func Selecting[T metav1.Object](informer cache.SharedIndexInformer, selectorOf func(T) labels.Selector) (find func(namespace string, pod map[string]string) []T, err error) {
	return SelectingIn(informer, T.GetNamespace, selectorOf)
}

// SelectingIn is like Selecting, for objects grouped by a scope other than their namespace. A scope must not contain a
// slash.
func SelectingIn[T any](informer cache.SharedIndexInformer, scopeOf func(T) string, selectorOf func(T) labels.Selector) (find func(scope string, set map[string]string) []T, err error) {
	asking, err := Index(informer, selected, func(o T) []string {
		selector := selectorOf(o)
		if labels.MatchesNothing(selector) {
			return nil
		}
		return []string{selectors.Key(scopeOf(o), selector)}
	})
	return func(scope string, set map[string]string) (candidates []T) {
		for _, key := range selectors.LabelKeys(scope, set) {
			candidates = append(candidates, asking(key)...)
		}
		return slices.DeleteFunc(candidates, func(o T) bool { return !selectorOf(o).Matches(labels.Set(set)) })
	}, err
}
