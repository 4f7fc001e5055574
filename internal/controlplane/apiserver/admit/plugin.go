package admit

import (
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authorization/authorizer"
)

// Plugin is an admission plugin for one kind. Mutate and Check may be nil.
type Plugin[T runtime.Object] struct {
	Resource     schema.GroupResource
	Subresources []string // subresources to handle in addition to the main resource
	Operations   []admission.Operation
	Mutate       func(ctx context.Context, r Request[T]) error
	Check        func(ctx context.Context, r Request[T]) error
}

// Request is an admission request with typed objects.
type Request[T runtime.Object] struct {
	admission.Attributes
	Object T
	Old    T // set only for updates
}

var (
	_ admission.MutationInterface   = Plugin[runtime.Object]{}
	_ admission.ValidationInterface = Plugin[runtime.Object]{}
)

func (p Plugin[T]) Handles(o admission.Operation) bool { return slices.Contains(p.Operations, o) }

func (p Plugin[T]) Admit(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	return p.call(ctx, a, p.Mutate)
}

func (p Plugin[T]) Validate(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	return p.call(ctx, a, p.Check)
}

func (p Plugin[T]) call(ctx context.Context, a admission.Attributes, f func(context.Context, Request[T]) error) error {
	if f == nil || !p.appliesTo(a) {
		return nil
	}
	r := Request[T]{Attributes: a}
	r.Object, _ = a.GetObject().(T)
	r.Old, _ = a.GetOldObject().(T)
	return f(ctx, r)
}

func (p Plugin[T]) appliesTo(a admission.Attributes) bool {
	return p.Resource == everyResource ||
		a.GetResource().GroupResource() == p.Resource && (a.GetSubresource() == "" || slices.Contains(p.Subresources, a.GetSubresource()))
}

// isAllowed reports whether the authorizer allows a request for a resource.
func isAllowed(ctx context.Context, a authorizer.UnconditionalAuthorizer, request authorizer.AttributesRecord) bool {
	request.ResourceRequest = true
	decision, _, _ := a.Authorize(ctx, request)
	return decision == authorizer.DecisionAllow
}

// forbidField denies a request with a validation error, for checks that upstream performs during validation rather than
// admission.
func forbidField(a admission.Attributes, path *field.Path, detail string) error {
	return apierrors.NewInvalid(a.GetKind().GroupKind(), a.GetName(), field.ErrorList{field.Forbidden(path, detail)})
}

// notFound reports whether a lookup failed because the object does not exist. BadRequest counts too, because storage
// returns it for a name that no object can have.
func notFound(err error) bool { return apierrors.IsNotFound(err) || apierrors.IsBadRequest(err) }

var (
	pods   = schema.GroupResource{Resource: "pods"}
	nodes  = schema.GroupResource{Resource: "nodes"}
	claims = schema.GroupResource{Resource: "persistentvolumeclaims"}

	everyResource = schema.GroupResource{Group: "*", Resource: "*"} // includes all subresources

	onCreate = []admission.Operation{admission.Create}
	onWrite  = []admission.Operation{admission.Create, admission.Update}
)
