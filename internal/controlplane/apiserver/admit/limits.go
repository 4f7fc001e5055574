package admit

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/apiserver/pkg/admission"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/proa-project/proa/internal/controlplane/apiserver/meta"
)

const limitAnnotation = "kubernetes.io/limit-ranger"

// LimitRanges lists the LimitRange objects of a namespace.
type LimitRanges func(ctx context.Context, namespace string) ([]*corev1.LimitRange, error)

// PodLimitRanger sets the namespace's default requests and limits on pods and rejects pods that exceed its LimitRanges.
func PodLimitRanger(list LimitRanges) admission.Interface {
	each := func(ctx context.Context, r Request[*corev1.Pod], f func(*corev1.LimitRange) error) error {
		resize := r.GetSubresource() == "resize"
		if r.GetOperation() == admission.Update && !resize || r.Old != nil && r.Old.DeletionTimestamp != nil {
			return nil
		}
		ranges, err := list(ctx, r.GetNamespace())
		if err != nil {
			return admission.NewForbidden(r, fmt.Errorf("unable to %s %v at this time because there was an error enforcing limit ranges", r.GetOperation(), r.GetResource()))
		}
		for _, l := range ranges {
			if err := f(l); err != nil {
				return admission.NewForbidden(r, err)
			}
		}
		return nil
	}
	return Plugin[*corev1.Pod]{Resource: pods, Subresources: []string{"resize"}, Operations: onWrite,
		Mutate: func(ctx context.Context, r Request[*corev1.Pod]) error {
			return each(ctx, r, func(l *corev1.LimitRange) error { defaultResources(r.Object, l); return nil })
		},
		Check: func(ctx context.Context, r Request[*corev1.Pod]) error {
			return each(ctx, r, func(l *corev1.LimitRange) error { return checkPodLimits(l, r.Object, r.Old) })
		},
	}
}

// ClaimLimitRanger rejects PersistentVolumeClaims that exceed the LimitRanges of their namespace.
func ClaimLimitRanger(list LimitRanges) admission.Interface {
	return Plugin[*corev1.PersistentVolumeClaim]{Resource: claims, Operations: onWrite,
		Check: func(ctx context.Context, r Request[*corev1.PersistentVolumeClaim]) error {
			if r.Old != nil && r.Old.DeletionTimestamp != nil {
				return nil
			}
			ranges, err := list(ctx, r.GetNamespace())
			if err != nil {
				return admission.NewForbidden(r, err)
			}
			var errs []error
			for _, l := range ranges {
				for _, item := range l.Spec.Limits {
					if item.Type == corev1.LimitTypePersistentVolumeClaim {
						errs = append(errs, checkClaim(ofChanges(item, claimResources(r.Old), claimResources(r.Object)), r.Object.Spec.Resources.Requests)...)
					}
				}
			}
			return forbid(r, utilerrors.NewAggregate(errs))
		}}
}

func claimResources(claim *corev1.PersistentVolumeClaim) *corev1.ResourceRequirements {
	if claim == nil {
		return nil
	}
	return &corev1.ResourceRequirements{Requests: claim.Spec.Resources.Requests}
}

// ofChanges returns a copy of the LimitRange item without the constraints on unchanged resources. This lets an object
// that already violates the LimitRange receive unrelated updates, such as finalizer removal. On create, old is nil and
// all constraints apply.
func ofChanges(item corev1.LimitRangeItem, old, now *corev1.ResourceRequirements) corev1.LimitRangeItem {
	if old == nil {
		return item
	}
	changed := func(list corev1.ResourceList) corev1.ResourceList {
		out := maps.Clone(list)
		maps.DeleteFunc(out, func(k corev1.ResourceName, _ resource.Quantity) bool {
			return sameAmount(old.Requests, now.Requests, k) && sameAmount(old.Limits, now.Limits, k)
		})
		return out
	}
	item.Min, item.Max, item.MaxLimitRequestRatio = changed(item.Min), changed(item.Max), changed(item.MaxLimitRequestRatio)
	return item
}

func sameAmount(a, b corev1.ResourceList, k corev1.ResourceName) bool {
	x, inA := a[k]
	y, inB := b[k]
	return inA == inB && x.Cmp(y) == 0
}

func defaultResources(pod *corev1.Pod, l *corev1.LimitRange) {
	requests, limits := corev1.ResourceList{}, corev1.ResourceList{}
	for _, item := range l.Spec.Limits {
		if item.Type == corev1.LimitTypeContainer {
			maps.Copy(requests, item.DefaultRequest)
			maps.Copy(limits, item.Default)
		}
	}
	var notes []string
	set := func(into *corev1.ResourceList, from corev1.ResourceList, what, kind, name string) {
		var added []string
		for _, k := range slices.Sorted(maps.Keys(from)) {
			if _, ok := (*into)[k]; ok {
				continue
			}
			if *into == nil {
				*into = corev1.ResourceList{}
			}
			(*into)[k] = from[k]
			added = append(added, string(k))
		}
		if len(added) > 0 {
			notes = append(notes, fmt.Sprintf("%s %s for %s %s", strings.Join(added, ", "), what, kind, name))
		}
	}
	for kind, list := range orderedContainers(pod) {
		for i := range list {
			set(&list[i].Resources.Requests, requests, "request", kind, list[i].Name)
			set(&list[i].Resources.Limits, limits, "limit", kind, list[i].Name)
		}
	}
	if len(notes) > 0 {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, limitAnnotation, "LimitRanger plugin set: "+strings.Join(notes, "; "))
	}
}

func orderedContainers(pod *corev1.Pod) func(func(string, []corev1.Container) bool) {
	return func(yield func(string, []corev1.Container) bool) {
		_ = yield("container", pod.Spec.Containers) && yield("init container", pod.Spec.InitContainers)
	}
}

// checkPodLimits checks a new pod, or on update only the changed resources.
func checkPodLimits(l *corev1.LimitRange, pod, old *corev1.Pod) error {
	var errs []error
	before := containerResources(old)
	for _, item := range l.Spec.Limits {
		switch item.Type {
		case corev1.LimitTypeContainer:
			for _, list := range orderedContainers(pod) {
				for i := range list {
					now := &list[i].Resources
					errs = append(errs, checkItem(ofChanges(item, before[list[i].Name], now), now.Requests, now.Limits)...)
				}
			}
		case corev1.LimitTypePod:
			now := podResources(pod)
			errs = append(errs, checkItem(ofChanges(item, podResources(old), now), now.Requests, now.Limits)...)
		}
	}
	return utilerrors.NewAggregate(errs[:min(len(errs), meta.MaxErrors)])
}

// containerResources returns the resources of each container by name. pod may be nil.
func containerResources(pod *corev1.Pod) map[string]*corev1.ResourceRequirements {
	if pod == nil {
		return nil
	}
	byName := map[string]*corev1.ResourceRequirements{}
	for _, list := range orderedContainers(pod) {
		for i := range list {
			byName[list[i].Name] = &list[i].Resources
		}
	}
	return byName
}

func podResources(pod *corev1.Pod) *corev1.ResourceRequirements {
	if pod == nil {
		return nil
	}
	o := resourcehelper.PodResourcesOptions{ExcludeOverhead: true}
	return &corev1.ResourceRequirements{Requests: resourcehelper.PodRequests(pod, o), Limits: declaredLimits(pod)}
}

// declaredLimits adds up the limits that a pod has. The library's PodLimits omits those that one of its containers lacks.
func declaredLimits(pod *corev1.Pod) corev1.ResourceList {
	byContainer := map[string]corev1.ResourceList{}
	for name, r := range containerResources(pod) {
		byContainer[name] = r.Limits
	}

	limits := corev1.ResourceList{}
	maps.Copy(limits, resourcehelper.AggregateContainerRequestsFromSource(pod, byContainer))
	if pod.Spec.Resources != nil {
		maps.Copy(limits, pod.Spec.Resources.Limits)
	}
	return limits
}

func checkItem(item corev1.LimitRangeItem, requests, limits corev1.ResourceList) (errs []error) {
	for _, k := range slices.Sorted(maps.Keys(item.Min)) {
		errs = add(errs, checkMin(item.Type, k, item.Min[k], requests, limits))
	}
	for _, k := range slices.Sorted(maps.Keys(item.Max)) {
		errs = add(errs, checkMax(item.Type, k, item.Max[k], requests, limits))
	}
	for _, k := range slices.Sorted(maps.Keys(item.MaxLimitRequestRatio)) {
		errs = add(errs, checkRatio(item.Type, k, item.MaxLimitRequestRatio[k], requests, limits))
	}
	return errs
}

func checkClaim(item corev1.LimitRangeItem, requests corev1.ResourceList) (errs []error) {
	for _, k := range slices.Sorted(maps.Keys(item.Min)) {
		errs = add(errs, checkMin(item.Type, k, item.Min[k], requests, nil))
	}
	for _, k := range slices.Sorted(maps.Keys(item.Max)) {
		m, request := item.Max[k], requests[k]
		switch _, ok := requests[k]; {
		case !ok:
			errs = append(errs, fmt.Errorf("maximum %s usage per %s is %s.  No request is specified", k, item.Type, m.String()))
		case request.Cmp(m) > 0:
			errs = append(errs, fmt.Errorf("maximum %s usage per %s is %s, but request is %s", k, item.Type, m.String(), request.String()))
		}
	}
	return errs
}

func add(errs []error, err error) []error {
	if err != nil {
		errs = append(errs, err)
	}
	return errs
}

func checkMin(t corev1.LimitType, k corev1.ResourceName, m resource.Quantity, requests, limits corev1.ResourceList) error {
	request, ok := requests[k]
	limit, limited := limits[k]
	switch {
	case !ok:
		return fmt.Errorf("minimum %s usage per %s is %s.  No request is specified", k, t, m.String())
	case request.Cmp(m) < 0:
		return fmt.Errorf("minimum %s usage per %s is %s, but request is %s", k, t, m.String(), request.String())
	case limited && limit.Cmp(m) < 0:
		return fmt.Errorf("minimum %s usage per %s is %s, but limit is %s", k, t, m.String(), limit.String())
	}
	return nil
}

func checkMax(t corev1.LimitType, k corev1.ResourceName, m resource.Quantity, requests, limits corev1.ResourceList) error {
	request, requested := requests[k]
	limit, ok := limits[k]
	switch {
	case !ok:
		return fmt.Errorf("maximum %s usage per %s is %s.  No limit is specified", k, t, m.String())
	case limit.Cmp(m) > 0:
		return fmt.Errorf("maximum %s usage per %s is %s, but limit is %s", k, t, m.String(), limit.String())
	case requested && request.Cmp(m) > 0:
		return fmt.Errorf("maximum %s usage per %s is %s, but request is %s", k, t, m.String(), request.String())
	}
	return nil
}

func checkRatio(t corev1.LimitType, k corev1.ResourceName, m resource.Quantity, requests, limits corev1.ResourceList) error {
	request, ok := requests[k]
	if !ok || request.IsZero() {
		return fmt.Errorf("%s max limit to request ratio per %s is %s, but no request is specified or request is 0", k, t, m.String())
	}
	limit, ok := limits[k]
	if !ok || limit.IsZero() {
		return fmt.Errorf("%s max limit to request ratio per %s is %s, but no limit is specified or limit is 0", k, t, m.String())
	}
	// Divide whole numbers, so that rounding does not reject a ratio that is exactly the maximum.
	milli := func(q resource.Quantity) float64 { return math.Round(q.AsApproximateFloat64() * 1000) }
	if ratio := milli(limit) / milli(request); ratio > milli(m)/1000 {
		return fmt.Errorf("%s max limit to request ratio per %s is %s, but provided ratio is %f", k, t, m.String(), ratio)
	}
	return nil
}
