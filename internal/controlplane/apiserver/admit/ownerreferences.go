package admit

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/utils/ptr"
)

type ownerPermissions struct {
	authorizer authorizer.UnconditionalAuthorizer
	resourceOf func(schema.GroupVersionKind) (metav1.APIResource, error)
}

// OwnerReferencesPermissionEnforcement keeps users from deleting objects, or blocking their deletion, through the garbage
// collector. Changing an object's owners needs the permission to delete it, and blockOwnerDeletion the permission to
// update the owner's finalizers.
func OwnerReferencesPermissionEnforcement(a authorizer.UnconditionalAuthorizer, resourceOf func(schema.GroupVersionKind) (metav1.APIResource, error)) admission.Interface {
	return Plugin[runtime.Object]{Resource: everyResource, Operations: onWrite, Check: ownerPermissions{a, resourceOf}.check}
}

func (o ownerPermissions) check(ctx context.Context, r Request[runtime.Object]) error {
	owners, old, resource := ownersOf(r.Object), ownersOf(r.Old), r.GetResource()
	if resource.GroupResource() == pods && r.GetSubresource() == "status" || equality.Semantic.DeepEqual(owners, old) {
		return nil
	}
	if r.GetOperation() == admission.Update {
		err := o.require(ctx, r, "cannot set an ownerRef on a resource you can't delete", authorizer.AttributesRecord{
			Verb: "delete", APIGroup: resource.Group, APIVersion: resource.Version, Resource: resource.Resource, Subresource: r.GetSubresource(),
			Namespace: r.GetNamespace(), Name: r.GetName()})
		if err != nil {
			return err
		}
	}
	blocked := map[types.UID]bool{}
	for _, owner := range old {
		blocked[owner.UID] = ptr.Deref(owner.BlockOwnerDeletion, false)
	}
	for _, owner := range owners {
		if ptr.Deref(owner.BlockOwnerDeletion, false) && !blocked[owner.UID] {
			if err := o.checkBlocking(ctx, r, owner); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o ownerPermissions) checkBlocking(ctx context.Context, a admission.Attributes, owner metav1.OwnerReference) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	request := authorizer.AttributesRecord{User: a.GetUserInfo(), Verb: "update", APIGroup: "*", APIVersion: "*", Resource: "*", Subresource: "finalizers", Name: "*"}
	if isAllowed(ctx, o.authorizer, request) { // also for kinds that are not served yet
		return nil
	}
	kind := schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind)
	resource, err := o.resourceOf(kind)
	if err != nil {
		return admission.NewForbidden(a, fmt.Errorf(
			"cannot set blockOwnerDeletion in this case because cannot find RESTMapping for APIVersion %s Kind %s: %w", owner.APIVersion, owner.Kind, err))
	}
	request.APIGroup, request.APIVersion, request.Resource, request.Name = kind.Group, kind.Version, resource.Name, owner.Name
	if resource.Namespaced {
		request.Namespace = a.GetNamespace()
	}
	return o.require(ctx, a, "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on", request)
}

func (o ownerPermissions) require(ctx context.Context, a admission.Attributes, denial string, request authorizer.AttributesRecord) error {
	request.User, request.ResourceRequest = a.GetUserInfo(), true
	decision, reason, err := o.authorizer.Authorize(ctx, request)
	if decision == authorizer.DecisionAllow {
		return nil
	}
	return admission.NewForbidden(a, fmt.Errorf("%s: %s, %s", denial, reason, fmt.Sprint(err)))
}

func ownersOf(object runtime.Object) []metav1.OwnerReference {
	if o, ok := object.(metav1.Object); ok {
		return o.GetOwnerReferences()
	}
	return nil
}
