package admit

import (
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
)

var priorityClasses = schema.GroupResource{Group: schedulingv1.GroupName, Resource: "priorityclasses"}

// PriorityClasses lists all PriorityClass objects.
type PriorityClasses func(ctx context.Context) ([]*schedulingv1.PriorityClass, error)

// Priority sets a pod's priority from its PriorityClass.
func Priority(get func(ctx context.Context, name string) (*schedulingv1.PriorityClass, error), list PriorityClasses) admission.Interface {
	return Plugin[*corev1.Pod]{Resource: pods, Operations: onWrite, Mutate: func(ctx context.Context, r Request[*corev1.Pod]) error {
		s := &r.Object.Spec
		if r.GetOperation() == admission.Update {
			if s.Priority == nil && r.Old != nil {
				s.Priority = r.Old.Spec.Priority
			}
			if s.PreemptionPolicy == nil && r.Old != nil {
				s.PreemptionPolicy = r.Old.Spec.PreemptionPolicy
			}
			return nil
		}
		class, err := priorityClassOf(ctx, r, get, list)
		if err != nil {
			return err
		}
		s.PriorityClassName = class.Name
		if s.Priority != nil && *s.Priority != class.Value {
			return admission.NewForbidden(r, fmt.Errorf("the integer value of priority (%d) must not be provided in pod spec; priority admission controller computed %d from the given PriorityClass name", *s.Priority, class.Value))
		}
		s.Priority = &class.Value
		if p := class.PreemptionPolicy; p != nil {
			if s.PreemptionPolicy != nil && *s.PreemptionPolicy != *p {
				return admission.NewForbidden(r, fmt.Errorf("the string value of PreemptionPolicy (%s) must not be provided in pod spec; priority admission controller computed %s from the given PriorityClass name", *s.PreemptionPolicy, *p))
			}
			s.PreemptionPolicy = p
		}
		return nil
	}}
}

// priorityClassOf returns a copy of the class that the pod names, or of the default
// class.
func priorityClassOf(ctx context.Context, r Request[*corev1.Pod], get func(context.Context, string) (*schedulingv1.PriorityClass, error), list PriorityClasses) (schedulingv1.PriorityClass, error) {
	lower := corev1.PreemptLowerPriority
	name := r.Object.Spec.PriorityClassName
	if name == "" {
		classes, err := list(ctx)
		if err != nil {
			return schedulingv1.PriorityClass{}, apierrors.NewInternalError(err)
		}
		if d := defaultClass(classes); d != nil {
			return *d, nil
		}
		return schedulingv1.PriorityClass{PreemptionPolicy: &lower}, nil
	}
	class, err := get(ctx, name)
	switch {
	case notFound(err):
		return schedulingv1.PriorityClass{}, admission.NewForbidden(r, fmt.Errorf("no PriorityClass with name %v was found", name))
	case err != nil:
		return schedulingv1.PriorityClass{}, apierrors.NewInternalError(err)
	}
	return *class, nil
}

// defaultClass returns the default class. If there are several by mistake, the one with the lowest value wins.
func defaultClass(classes []*schedulingv1.PriorityClass) (d *schedulingv1.PriorityClass) {
	for _, c := range classes {
		if c.GlobalDefault && (d == nil || c.Value < d.Value) {
			d = c
		}
	}
	return d
}

// SingleDefaultPriorityClass rejects a second default PriorityClass.
func SingleDefaultPriorityClass(list PriorityClasses) admission.Interface {
	return Plugin[*schedulingv1.PriorityClass]{
		Resource: priorityClasses, Operations: onWrite,
		Check: func(ctx context.Context, r Request[*schedulingv1.PriorityClass]) error {
			if !r.Object.GlobalDefault {
				return nil
			}
			classes, err := list(ctx)
			if err != nil {
				return apierrors.NewInternalError(err)
			}
			if d := defaultClass(classes); d != nil && (r.GetOperation() == admission.Create || d.Name != r.Object.Name) {
				return admission.NewForbidden(r, fmt.Errorf("PriorityClass %v is already marked as default. Only one default can exist", d.Name))
			}
			return nil
		},
	}
}

// ProtectSystemPriorityClasses rejects deletion of the system PriorityClasses, whose names have a reserved prefix.
func ProtectSystemPriorityClasses() admission.Interface {
	return Plugin[*schedulingv1.PriorityClass]{Resource: priorityClasses, Operations: []admission.Operation{admission.Delete},
		Check: func(_ context.Context, r Request[*schedulingv1.PriorityClass]) error {
			if strings.HasPrefix(r.GetName(), "system-") {
				return admission.NewForbidden(r, errors.New("this is a system priority class and cannot be deleted"))
			}
			return nil
		}}
}
