package admit

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
)

// Claims with admin access use devices beside the pods that have them. Only namespaces with the label
// resource.kubernetes.io/admin-access=true may hold such claims, and templates of them.

type namespaceGetter = func(ctx context.Context, name string) (*corev1.Namespace, error)

// ClaimAdminAccess refuses ResourceClaims with admin access in all other namespaces.
func ClaimAdminAccess(namespace namespaceGetter) admission.Interface {
	return Plugin[*resourceapi.ResourceClaim]{Name: "DRAAdminAccess", Resource: resourceapi.Resource("resourceclaims"), Operations: onCreate,
		Check: func(ctx context.Context, r Request[*resourceapi.ResourceClaim]) error {
			return checkAdminAccess(ctx, r, r.Object.Spec.Devices.Requests, namespace)
		}}
}

// ClaimTemplateAdminAccess refuses ResourceClaimTemplates with admin access in all other namespaces.
func ClaimTemplateAdminAccess(namespace namespaceGetter) admission.Interface {
	return Plugin[*resourceapi.ResourceClaimTemplate]{Name: "DRAAdminAccess", Resource: resourceapi.Resource("resourceclaimtemplates"), Operations: onCreate,
		Check: func(ctx context.Context, r Request[*resourceapi.ResourceClaimTemplate]) error {
			return checkAdminAccess(ctx, r, r.Object.Spec.Spec.Devices.Requests, namespace)
		}}
}

func checkAdminAccess(ctx context.Context, a admission.Attributes, requests []resourceapi.DeviceRequest, namespace namespaceGetter) error {
	for i, request := range requests {
		if request.Exactly == nil || request.Exactly.AdminAccess == nil || !*request.Exactly.AdminAccess {
			continue
		}
		ns, err := namespace(ctx, a.GetNamespace())
		if err != nil {
			return apierrors.NewInternalError(fmt.Errorf("look up the namespace of a claim with admin access: %w", err))
		}
		if ns.Labels[resourceapi.DRAAdminNamespaceLabelKey] == "true" {
			return nil
		}
		return apierrors.NewInvalid(schema.GroupKind{Group: resourceapi.GroupName, Kind: a.GetKind().Kind}, a.GetName(), field.ErrorList{field.Forbidden(
			field.NewPath("spec", "devices", "requests").Index(i).Child("adminAccess"),
			fmt.Sprintf("admin access to devices requires the `%s: true` label on the containing namespace", resourceapi.DRAAdminNamespaceLabelKey))})
	}
	return nil
}
