// Package selectors computes index keys for finding objects by label selector, or selectors by an object's labels.
//
// A key is a label within a scope, such as a namespace. A scope must not contain a slash, and is itself the key that
// matches any labels.
package selectors

import (
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
)

// LabelKeys returns the keys of a set of labels.
func LabelKeys(scope string, set map[string]string) []string {
	keys := append(make([]string, 0, len(set)+1), scope)
	for name, value := range set {
		keys = append(keys, key(scope, name, value))
	}
	return keys
}

// RequiredKeys returns keys that every object matching the selector has among its LabelKeys: one per exact-match
// requirement, followed by the scope.
func RequiredKeys(scope string, selector labels.Selector) (keys []string) {
	requirements, _ := selector.Requirements()
	for _, r := range requirements {
		o, values := r.Operator(), r.ValuesUnsorted()
		if len(values) == 1 && (o == selection.Equals || o == selection.DoubleEquals || o == selection.In) {
			keys = append(keys, key(scope, r.Key(), values[0]))
		}
	}
	return append(keys, scope)
}

// Key returns the first of RequiredKeys.
func Key(scope string, selector labels.Selector) string { return RequiredKeys(scope, selector)[0] }

func key(scope, name, value string) string { return scope + "/" + name + "=" + value }
