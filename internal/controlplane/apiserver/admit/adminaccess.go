package admit

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/utils/ptr"
)

// Claims with admin access can use devices that are allocated to other pods. Only namespaces labeled
// resource.kubernetes.io/admin-access=true may contain such claims or their templates.

type namespaceGetter = func(ctx context.Context, name string) (*corev1.Namespace, error)

// ClaimAdminAccess rejects ResourceClaims with admin access in namespaces without the admin-access label.
func ClaimAdminAccess(namespace namespaceGetter) admission.Interface {
	return Plugin[*resourceapi.ResourceClaim]{Resource: resourceapi.Resource("resourceclaims"), Operations: onCreate,
		Check: func(ctx context.Context, r Request[*resourceapi.ResourceClaim]) error {
			return checkAdminAccess(ctx, r, r.Object.Spec.Devices.Requests, namespace)
		}}
}

// ClaimTemplateAdminAccess rejects ResourceClaimTemplates with admin access in namespaces without the admin-access
// label.
func ClaimTemplateAdminAccess(namespace namespaceGetter) admission.Interface {
	return Plugin[*resourceapi.ResourceClaimTemplate]{Resource: resourceapi.Resource("resourceclaimtemplates"), Operations: onCreate,
		Check: func(ctx context.Context, r Request[*resourceapi.ResourceClaimTemplate]) error {
			return checkAdminAccess(ctx, r, r.Object.Spec.Spec.Devices.Requests, namespace)
		}}
}

// AllocationAdminAccess rejects device allocations with admin access in namespaces without the admin-access label. An
// existing allocation is immutable, so it is not checked again.
func AllocationAdminAccess(namespace namespaceGetter) admission.Interface {
	return Plugin[*resourceapi.ResourceClaim]{Resource: resourceapi.Resource("resourceclaims"), Subresources: []string{"status"}, Operations: onUpdate,
		Check: func(ctx context.Context, r Request[*resourceapi.ResourceClaim]) error {
			i := firstAdminResult(r.Object)
			if i < 0 || firstAdminResult(r.Old) >= 0 {
				return nil
			}
			return requireAdminNamespace(ctx, r, field.NewPath("status", "allocation", "devices", "results").Index(i), namespace)
		}}
}

// firstAdminResult returns the index of the first device that is allocated with admin access, or -1.
func firstAdminResult(claim *resourceapi.ResourceClaim) int {
	if claim.Status.Allocation == nil {
		return -1
	}
	return slices.IndexFunc(claim.Status.Allocation.Devices.Results, func(r resourceapi.DeviceRequestAllocationResult) bool { return ptr.Deref(r.AdminAccess, false) })
}

func checkAdminAccess(ctx context.Context, a admission.Attributes, requests []resourceapi.DeviceRequest, namespace namespaceGetter) error {
	i := slices.IndexFunc(requests, func(r resourceapi.DeviceRequest) bool {
		return r.Exactly != nil && ptr.Deref(r.Exactly.AdminAccess, false)
	})
	if i < 0 {
		return nil
	}
	return requireAdminNamespace(ctx, a, field.NewPath("spec", "devices", "requests").Index(i), namespace)
}

func requireAdminNamespace(ctx context.Context, a admission.Attributes, path *field.Path, namespace namespaceGetter) error {
	ns, err := namespace(ctx, a.GetNamespace())
	if err != nil {
		return apierrors.NewInternalError(fmt.Errorf("look up the namespace of a claim with admin access: %w", err))
	}
	if ns.Labels[resourceapi.DRAAdminNamespaceLabelKey] == "true" {
		return nil
	}
	return forbidField(a, path.Child("adminAccess"),
		fmt.Sprintf("admin access to devices requires the `%s: true` label on the containing namespace", resourceapi.DRAAdminNamespaceLabelKey))
}
