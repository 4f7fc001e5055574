// Package selectors finds the labels by which the objects that match a label selector can be looked up in an index.
package selectors

import (
	"iter"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
)

// ExactLabels yields the names and values of labels that everything has that matches the selector.
func ExactLabels(selector labels.Selector) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		requirements, _ := selector.Requirements()
		for _, r := range requirements {
			o, values := r.Operator(), r.ValuesUnsorted()
			if len(values) == 1 && (o == selection.Equals || o == selection.DoubleEquals || o == selection.In) && !yield(r.Key(), values[0]) {
				return
			}
		}
	}
}
