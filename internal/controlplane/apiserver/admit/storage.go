package admit

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
	storagehelpers "k8s.io/component-helpers/storage/volume"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/kube/storageclass"
)

// DefaultStorageClass sets the default StorageClass on claims that don't specify a class.
func DefaultStorageClass(list func(context.Context) ([]*storagev1.StorageClass, error)) admission.Interface {
	return Plugin[*corev1.PersistentVolumeClaim]{Resource: claims, Operations: onCreate,
		Mutate: func(ctx context.Context, r Request[*corev1.PersistentVolumeClaim]) error {
			if _, ok := r.Object.Annotations[corev1.BetaStorageClassAnnotation]; ok || r.Object.Spec.StorageClassName != nil {
				return nil
			}
			classes, err := list(ctx)
			if err != nil {
				return admission.NewForbidden(r, err)
			}
			if d := storageclass.Default(classes); d != nil {
				r.Object.Spec.StorageClassName = &d.Name
			}
			return nil
		}}
}

// ProtectClaimsInUse adds the finalizer that keeps a claim while pods use it.
func ProtectClaimsInUse() admission.Interface {
	return protectInUse[*corev1.PersistentVolumeClaim](claims, "kubernetes.io/pvc-protection")
}

// ProtectVolumesInUse adds the finalizer that keeps a volume while it is bound.
func ProtectVolumesInUse() admission.Interface {
	return protectInUse[*corev1.PersistentVolume](schema.GroupResource{Resource: "persistentvolumes"}, "kubernetes.io/pv-protection")
}

// ProtectVolumeAttributesClassesInUse adds the finalizer that keeps a class while volumes use it.
func ProtectVolumeAttributesClassesInUse() admission.Interface {
	return protectInUse[*storagev1.VolumeAttributesClass](storagev1.Resource("volumeattributesclasses"), "kubernetes.io/vac-protection")
}

// protectInUse returns a plugin that adds a protection finalizer to new objects. A controller removes the finalizer
// later.
func protectInUse[T interface {
	runtime.Object
	metav1.Object
}](resource schema.GroupResource, finalizer string) admission.Interface {
	return Plugin[T]{Resource: resource, Operations: onCreate,
		Mutate: func(_ context.Context, r Request[T]) error {
			if all := r.Object.GetFinalizers(); !slices.Contains(all, finalizer) {
				r.Object.SetFinalizers(append(all, finalizer))
			}
			return nil
		}}
}

// ClaimResize lets a bound claim grow only if its StorageClass allows expansion.
func ClaimResize(get func(ctx context.Context, name string) (*storagev1.StorageClass, error)) admission.Interface {
	return Plugin[*corev1.PersistentVolumeClaim]{Resource: claims, Operations: []admission.Operation{admission.Update},
		Check: func(ctx context.Context, r Request[*corev1.PersistentVolumeClaim]) error {
			if r.Old == nil {
				return nil
			}
			old, size := r.Old.Spec.Resources.Requests[corev1.ResourceStorage], r.Object.Spec.Resources.Requests[corev1.ResourceStorage]
			if size.Cmp(old) <= 0 {
				return nil
			}
			if r.Old.Status.Phase != corev1.ClaimBound {
				return admission.NewForbidden(r, fmt.Errorf("Only bound persistent volume claims can be expanded")) //nolint:staticcheck // matches the Kubernetes message
			}
			name := storagehelpers.GetPersistentVolumeClaimClass(r.Object)
			class, err := get(ctx, name)
			if name == "" || name != storagehelpers.GetPersistentVolumeClaimClass(r.Old) || err != nil || !ptr.Deref(class.AllowVolumeExpansion, false) {
				return admission.NewForbidden(r, fmt.Errorf("only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize"))
			}
			return nil
		}}
}

// DefaultIngressClass sets the default IngressClass on ingresses that don't specify a class.
func DefaultIngressClass(list func(context.Context) ([]*networkingv1.IngressClass, error)) admission.Interface {
	return Plugin[*networkingv1.Ingress]{Operations: onCreate,
		Resource: schema.GroupResource{Group: "networking.k8s.io", Resource: "ingresses"},
		Mutate: func(ctx context.Context, r Request[*networkingv1.Ingress]) error {
			if _, ok := r.Object.Annotations[networkingv1beta1Annotation]; ok || r.Object.Spec.IngressClassName != nil {
				return nil
			}
			classes, err := list(ctx)
			if err != nil {
				return admission.NewForbidden(r, err)
			}
			var d *networkingv1.IngressClass
			for _, c := range classes {
				if c.Annotations[networkingv1.AnnotationIsDefaultIngressClass] != "true" {
					continue
				}
				if d == nil || d.CreationTimestamp.Before(&c.CreationTimestamp) || d.CreationTimestamp.Equal(&c.CreationTimestamp) && c.Name < d.Name {
					d = c
				}
			}
			if d != nil {
				r.Object.Spec.IngressClassName = &d.Name
			}
			return nil
		}}
}

const networkingv1beta1Annotation = "kubernetes.io/ingress.class"
