package review

import (
	"context"
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/registry/rest"
)

// selectorsSeen responds with the selectors that it is asked about.
var selectorsSeen = authorizer.AuthorizerFunc(func(_ context.Context, a authorizer.Attributes) (authorizer.Decision, string, error) {
	var seen []string
	fields, _ := a.GetFieldSelector()
	for _, r := range fields {
		seen = append(seen, r.Field+string(r.Operator)+r.Value)
	}
	labels, _ := a.GetLabelSelector()
	for i := range labels {
		seen = append(seen, labels[i].String())
	}
	return authorizer.DecisionAllow, strings.Join(seen, ","), nil
})

func TestSelectors(t *testing.T) {
	type (
		fieldRequirement = metav1.FieldSelectorRequirement
		labelRequirement = metav1.LabelSelectorRequirement
	)
	for _, c := range []struct {
		fields             *authorizationv1.FieldSelectorAttributes
		labels             *authorizationv1.LabelSelectorAttributes
		seen, ignored, err string
	}{
		{
			fields: &authorizationv1.FieldSelectorAttributes{RawSelector: "a=b,c!=d"}, labels: &authorizationv1.LabelSelectorAttributes{RawSelector: "e in (f)"},
			seen: "a=b,c!=d,e in (f)",
		},
		{
			fields:  &authorizationv1.FieldSelectorAttributes{RawSelector: "a"},
			labels:  &authorizationv1.LabelSelectorAttributes{RawSelector: "!!"},
			ignored: "spec.resourceAttributes.fieldSelector ignored due to parse error; spec.resourceAttributes.labelSelector ignored due to parse error",
		},
		{
			fields: &authorizationv1.FieldSelectorAttributes{Requirements: []fieldRequirement{
				{Key: "a", Operator: "In", Values: []string{"b"}}, {Key: "c", Operator: "NotIn", Values: []string{"d"}}, {Key: "e", Operator: "Exists"},
			}},
			labels: &authorizationv1.LabelSelectorAttributes{Requirements: []labelRequirement{
				{Key: "a", Operator: "NotIn", Values: []string{"b"}}, {Key: "c", Operator: "Later"},
			}},
			seen:    "a=b,c!=d,a notin (b)",
			ignored: "spec.resourceAttributes.fieldSelector partially ignored due to parse error; spec.resourceAttributes.labelSelector partially ignored due to parse error",
		},
		{
			fields: &authorizationv1.FieldSelectorAttributes{},
			labels: &authorizationv1.LabelSelectorAttributes{RawSelector: "a", Requirements: []labelRequirement{{Key: "a", Operator: "In"}}},
			err: `.authorization.k8s.io "" is invalid: [spec.resourceAttributes.fieldSelector.requirements: Required value: when spec.resourceAttributes.fieldSelector is specified, requirements or rawSelector is required, ` +
				`spec.resourceAttributes.labelSelector.rawSelector: Invalid value: "a": may not specified at the same time as requirements, ` +
				"spec.resourceAttributes.labelSelector.requirements[0].values: Required value: must be specified when `operator` is 'In' or 'NotIn']",
		},
	} {
		review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User: "u", ResourceAttributes: &authorizationv1.ResourceAttributes{Verb: "list", Resource: "pods", FieldSelector: c.fields, LabelSelector: c.labels},
		}}
		_, err := AccessReviews(selectorsSeen).(rest.Creater).Create(t.Context(), review, nil, nil)
		if got := message(err); got != c.err {
			t.Errorf("got  %s\nwant %s", got, c.err)
		}
		if got := review.Status; got.Reason != c.seen || got.EvaluationError != c.ignored {
			t.Errorf("got %+v\nwant %q, %q", got, c.seen, c.ignored)
		}
	}
}

func TestReviewsHaveNoMetadata(t *testing.T) {
	spec := authorizationv1.SubjectAccessReviewSpec{User: "u", ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: "n"}}
	local := func(m metav1.ObjectMeta) string {
		return message(checkLocal(&authorizationv1.LocalSubjectAccessReview{ObjectMeta: m, Spec: spec}))
	}
	if got := local(metav1.ObjectMeta{Namespace: "n", ManagedFields: []metav1.ManagedFieldsEntry{{}}}); got != "" {
		t.Error(got)
	}
	if got := local(metav1.ObjectMeta{Namespace: "n", Name: "x"}); !strings.HasSuffix(got, ": must be empty except for namespace") {
		t.Error(got)
	}
}

func message(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
