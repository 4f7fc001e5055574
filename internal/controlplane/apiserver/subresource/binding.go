package subresource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	genericregistry "k8s.io/apiserver/pkg/registry/generic/registry"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/apiserver/pkg/storage"
	storeerr "k8s.io/apiserver/pkg/storage/errors"
	"k8s.io/apiserver/pkg/util/dryrun"

	"github.com/proa-project/proa/internal/controlplane/apiserver/core"
	"github.com/proa-project/proa/internal/controlplane/apiserver/core/podspec"
)

// Binding serves pods/binding, which assigns a pod to a node. A pod can be bound only once.
type Binding struct{ Pods *genericregistry.Store }

var (
	_ rest.NamedCreater                   = Binding{}
	_ rest.SubresourceObjectMetaPreserver = Binding{}
	_ rest.Creater                        = LegacyBinding{}
)

func (Binding) New() runtime.Object     { return &corev1.Binding{} }
func (Binding) Destroy()                {}
func (Binding) NamespaceScoped() bool   { return true }
func (Binding) GetSingularName() string { return "binding" }

// PreserveRequestObjectMetaSystemFieldsOnSubresourceCreate keeps uid and
// resourceVersion of the request, which are preconditions here.
func (Binding) PreserveRequestObjectMetaSystemFieldsOnSubresourceCreate() bool { return true }

func (b Binding) Create(ctx context.Context, name string, obj runtime.Object, check rest.ValidateObjectFunc, o *metav1.CreateOptions) (runtime.Object, error) {
	binding := obj.(*corev1.Binding)
	if name != binding.Name {
		return nil, apierrors.NewBadRequest("name in URL does not match name in Binding object")
	}
	if errs := checkBinding(binding); len(errs) > 0 {
		return nil, errs.ToAggregate() // status 500, as upstream
	}
	if check != nil {
		if err := check(ctx, binding.DeepCopy()); err != nil {
			return nil, err
		}
	}
	bound := &corev1.Pod{}
	if err := b.assign(ctx, binding, bound, dryrun.IsDryRun(o.DryRun)); err != nil {
		return nil, err
	}
	return success(bound.ResourceVersion), nil
}

// checkBinding validates the target, and the labels and annotations that the pod is to receive.
func checkBinding(b *corev1.Binding) (errs field.ErrorList) {
	metadata, target := field.NewPath("metadata"), field.NewPath("target")
	isNode := b.Target.Kind == "" || b.Target.Kind == "Node"
	if !isNode {
		errs = append(errs, field.NotSupported(target.Child("kind"), b.Target.Kind, []string{"Node", "<empty>"}))
	}
	if b.Target.Name == "" {
		errs = append(errs, field.Required(target.Child("name"), ""))
	} else if isNode {
		for _, message := range validation.NameIsDNSSubdomain(b.Target.Name, false) {
			errs = append(errs, field.Invalid(target.Child("name"), b.Target.Name, message))
		}
	}
	errs = append(errs, validation.ValidateAnnotations(b.Annotations, metadata.Child("annotations"))...)
	return append(errs, metavalidation.ValidateLabels(b.Labels, metadata.Child("labels"))...)
}

// assign stores the bound pod, and decodes it into bound.
func (b Binding) assign(ctx context.Context, binding *corev1.Binding, bound *corev1.Pod, dry bool) error {
	key, err := b.Pods.KeyFunc(ctx, binding.Name)
	if err != nil {
		return err
	}
	preconditions := &storage.Preconditions{}
	if binding.UID != "" {
		preconditions.UID = &binding.UID
	}
	if binding.ResourceVersion != "" {
		preconditions.ResourceVersion = &binding.ResourceVersion
	}
	err = b.Pods.Storage.GuaranteedUpdate(ctx, key, bound, false, preconditions,
		storage.SimpleUpdate(func(obj runtime.Object) (runtime.Object, error) {
			return obj, bind(obj.(*corev1.Pod), binding, metav1.Now())
		}), dry, nil)
	if err == nil {
		return nil
	}
	pods := schema.GroupResource{Resource: "pods"}
	err = storeerr.InterpretUpdateError(storeerr.InterpretGetError(err, pods, binding.Name), pods, binding.Name)
	if status := apierrors.APIStatus(nil); errors.As(err, &status) {
		return err
	}
	return apierrors.NewConflict(schema.GroupResource{Resource: "pods/binding"}, binding.Name, err)
}

// bind assigns pod to the node of the binding, or returns why that is not possible.
func bind(pod *corev1.Pod, binding *corev1.Binding, now metav1.Time) error {
	switch {
	case pod.DeletionTimestamp != nil:
		return fmt.Errorf("pod %s is being deleted, cannot be assigned to a host", pod.Name)
	case pod.Spec.NodeName != "":
		return fmt.Errorf("pod %v is already assigned to node %q", pod.Name, pod.Spec.NodeName)
	case len(pod.Spec.SchedulingGates) != 0:
		return fmt.Errorf("pod %v has non-empty .spec.schedulingGates", pod.Name)
	}
	pod.Spec.NodeName = binding.Target.Name
	pod.Status.NominatedNodeName = ""
	if len(binding.Annotations) > 0 {
		old := maps.Clone(pod.Annotations)
		merge(&pod.Annotations, binding.Annotations)
		podspec.DropLegacyAnnotations(pod.Annotations)
		if errs := core.CheckBoundAnnotations(pod, old); len(errs) > 0 {
			return apierrors.NewInvalid(schema.GroupKind{Kind: "Binding"}, "", errs)
		}
	}
	merge(&pod.Labels, binding.Labels)
	setCondition(&pod.Status, corev1.PodCondition{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}, now)
	return nil
}

func merge(into *map[string]string, from map[string]string) {
	if len(from) == 0 {
		return
	}
	if *into == nil {
		*into = map[string]string{}
	}
	maps.Copy(*into, from)
}

// setCondition adds or replaces a condition. The time of the last transition is kept if
// the status is unchanged.
func setCondition(s *corev1.PodStatus, c corev1.PodCondition, now metav1.Time) {
	c.LastTransitionTime = metav1.NewTime(now.Truncate(time.Second))
	for i := range s.Conditions {
		if old := &s.Conditions[i]; old.Type == c.Type {
			if old.Status == c.Status {
				c.LastTransitionTime = old.LastTransitionTime
			}
			*old = c
			return
		}
	}
	s.Conditions = append(s.Conditions, c)
}

// LegacyBinding serves the legacy namespaced "bindings" resource, which takes the pod name from the request body.
type LegacyBinding struct{ Binding }

func (b LegacyBinding) Create(ctx context.Context, obj runtime.Object, check rest.ValidateObjectFunc, o *metav1.CreateOptions) (runtime.Object, error) {
	return b.Binding.Create(ctx, obj.(*corev1.Binding).Name, obj, check, o)
}
