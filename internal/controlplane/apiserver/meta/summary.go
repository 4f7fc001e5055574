package meta

import (
	"fmt"

	"k8s.io/apimachinery/pkg/util/validation/field"
)

// The errors of one response are limited, because the library joins them in quadratic time.
const (
	MaxErrors     = 1000
	maxErrorBytes = 256 << 10
)

// Summarize removes repeated errors, and replaces those beyond the limits with their number.
func Summarize(errs field.ErrorList) (unique field.ErrorList) {
	seen, size := Seen[string]{}, 0
	for i, err := range errs {
		if i == MaxErrors || size > maxErrorBytes {
			return append(unique, field.Invalid(field.NewPath("..."), field.OmitValueType{}, fmt.Sprintf("%d more errors are not shown", len(errs)-i)))
		}
		text := err.Error()
		if size += len(text); !seen.Again(text) {
			unique = append(unique, err)
		}
	}
	return unique
}
