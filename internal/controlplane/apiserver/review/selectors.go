package review

import (
	"errors"
	"fmt"

	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/authorization/authorizer"
)

// fieldRequirements converts the field selector of an access review. It skips requirements that it does not recognize
// and reports them in the error. The partial result is safe to authorize: it selects more objects, so the check can
// only become stricter.
func fieldRequirements(s *authorizationv1.FieldSelectorAttributes) (fields.Requirements, error) {
	if s == nil {
		return nil, nil
	}
	if s.RawSelector != "" {
		selector, err := fields.ParseSelector(s.RawSelector)
		if err != nil {
			return nil, err
		}
		return selector.Requirements(), nil
	}
	operators := map[metav1.FieldSelectorOperator]selection.Operator{
		metav1.FieldSelectorOpIn: selection.Equals, metav1.FieldSelectorOpNotIn: selection.NotEquals,
	}
	var known fields.Requirements
	var errs []error
	for _, r := range s.Requirements {
		operator, ok := operators[r.Operator]
		if !ok || len(r.Values) != 1 {
			errs = append(errs, fmt.Errorf("%s %s %v is not supported", r.Key, r.Operator, r.Values))
			continue
		}
		known = append(known, fields.Requirement{Field: r.Key, Operator: operator, Value: r.Values[0]})
	}
	return known, errors.Join(errs...)
}

// labelRequirements is like fieldRequirements, but for label selectors.
func labelRequirements(s *authorizationv1.LabelSelectorAttributes) (labels.Requirements, error) {
	if s == nil {
		return nil, nil
	}
	if s.RawSelector != "" {
		selector, err := labels.Parse(s.RawSelector)
		if err != nil {
			return nil, err
		}
		known, _ := selector.Requirements()
		return known, nil
	}
	var known labels.Requirements
	var errs []error
	for _, r := range s.Requirements {
		selector, err := metav1.LabelSelectorAsSelector(&metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{r}})
		if err != nil {
			errs = append(errs, err)
			continue
		}
		one, _ := selector.Requirements()
		known = append(known, one...)
	}
	return known, errors.Join(errs...)
}

// ignoredSelectors describes the selectors that were not recognized.
func ignoredSelectors(a authorizer.AttributesRecord) (out []string) {
	add := func(name string, known int, err error) {
		if err == nil {
			return
		}
		how := "ignored"
		if known > 0 {
			how = "partially ignored"
		}
		out = append(out, fmt.Sprintf("spec.resourceAttributes.%s %s due to parse error", name, how))
	}
	add("fieldSelector", len(a.FieldSelectorRequirements), a.FieldSelectorParsingErr)
	add("labelSelector", len(a.LabelSelectorRequirements), a.LabelSelectorParsingErr)
	return out
}

func checkFieldSelector(at *field.Path, s *authorizationv1.FieldSelectorAttributes) field.ErrorList {
	if s == nil {
		return nil
	}
	errs := checkOneForm(at, s.RawSelector, len(s.Requirements))
	for i, r := range s.Requirements {
		errs = append(errs, validation.ValidateFieldSelectorRequirement(r,
			validation.FieldSelectorValidationOptions{AllowUnknownOperatorInRequirement: true}, at.Child("requirements").Index(i))...)
	}
	return errs
}

func checkLabelSelector(at *field.Path, s *authorizationv1.LabelSelectorAttributes) field.ErrorList {
	if s == nil {
		return nil
	}
	errs := checkOneForm(at, s.RawSelector, len(s.Requirements))
	for i, r := range s.Requirements {
		errs = append(errs, validation.ValidateLabelSelectorRequirement(r,
			validation.LabelSelectorValidationOptions{AllowUnknownOperatorInRequirement: true}, at.Child("requirements").Index(i))...)
	}
	return errs
}

func checkOneForm(at *field.Path, raw string, requirements int) field.ErrorList {
	switch {
	case raw != "" && requirements > 0:
		return field.ErrorList{field.Invalid(at.Child("rawSelector"), raw, "may not specified at the same time as requirements")}
	case raw == "" && requirements == 0:
		return field.ErrorList{field.Required(at.Child("requirements"), fmt.Sprintf("when %s is specified, requirements or rawSelector is required", at))}
	}
	return nil
}
