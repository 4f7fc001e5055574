package apiserver

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/registry/rest"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// statusTimeout limits the update of a status, as the handlers do for a request.
const statusTimeout = 30 * time.Second

// PodStatusUpdater is like Binder, for pod status updates. The returned function fails if the pod's resource version is
// stale, and modifies neither argument. manager is the field manager name.
func (s *Server) PodStatusUpdater(manager string) (func(context.Context, *corev1.Pod, *corev1.PodStatus) (*corev1.Pod, error), error) {
	own := s.ownWrites.Load()
	if own == nil {
		return nil, nil
	}
	storage, kind := s.stores["pods"].Subresource("status"), coreV1.WithKind("Pod")
	fields, err := managedfields.NewDefaultFieldManager(s.converter, patchConvertor{runtime.UnsafeObjectConvertor(s.scheme.Scheme)}, s.scheme, s.scheme,
		kind, schema.GroupVersion{Version: runtime.APIVersionInternal}, "status", fieldpath.NewExcludeFilterSetMap(storage.GetResetFields()))
	if err != nil {
		return nil, fmt.Errorf("field manager of pods/status: %w", err)
	}
	return func(ctx context.Context, pod *corev1.Pod, status *corev1.PodStatus) (*corev1.Pod, error) {
		ctx, cancel := context.WithTimeout(asOwnRequest(ctx, pod.Namespace, "pods", "status"), statusTimeout)
		defer cancel()
		options := &metav1.UpdateOptions{TypeMeta: metav1.TypeMeta{APIVersion: metav1.SchemeGroupVersion.String(), Kind: "UpdateOptions"}}
		attributes := func(next, stored runtime.Object) admission.Attributes {
			return admission.NewAttributesRecord(next, stored, kind, pod.Namespace, pod.Name, coreV1.WithResource("pods"), "status",
				admission.Update, options, false, loopbackUser)
		}
		change := func(ctx context.Context, _, stored runtime.Object) (runtime.Object, error) {
			shallow := *stored.(*corev1.Pod)
			shallow.ResourceVersion, shallow.Status = pod.ResourceVersion, *status
			next := shallow.DeepCopy()
			s.scheme.Default(next)
			next.ManagedFields = fields.UpdateNoErrors(withoutSpec(stored.(*corev1.Pod)), withoutSpec(next), manager).(*corev1.Pod).ManagedFields
			return next, own.mutate(ctx, attributes(next, stored))
		}
		updated, _, err := storage.Update(ctx, pod.Name, rest.DefaultUpdatedObjectInfo(nil, change), rest.ValidateAllObjectFunc,
			rest.AdmissionToValidateObjectUpdateFunc(own.admission, attributes(nil, nil), own.objects), false, options)
		if err != nil {
			return nil, err
		}
		return updated.(*corev1.Pod), nil
	}, nil
}

// withoutSpec returns what the field manager has to compare for a change of the status.
func withoutSpec(pod *corev1.Pod) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: pod.ObjectMeta, Status: pod.Status}
}
