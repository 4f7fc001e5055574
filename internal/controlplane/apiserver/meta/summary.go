package meta

import (
	"fmt"

	"k8s.io/apimachinery/pkg/util/validation/field"
)

// Limits on the validation errors in one response. They are needed because apimachinery takes quadratic time to join
// errors.
const (
	MaxErrors     = 1000
	maxErrorBytes = 256 << 10
)

// Summarize deduplicates errs. Errors beyond the limits are replaced by a single error that reports how many were
// omitted.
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
