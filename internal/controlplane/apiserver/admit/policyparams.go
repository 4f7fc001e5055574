package admit

import (
	"context"
	"fmt"

	registrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authorization/authorizer"
)

// PolicyParams requires that the author of an admission policy or binding can read the parameter objects that it references.
// Otherwise a policy could leak them into a message or an object, because the server reads parameters with its own permissions.
type PolicyParams struct {
	Authorizer authorizer.UnconditionalAuthorizer
	// Policy returns a stored policy; resource is validatingadmissionpolicies or mutatingadmissionpolicies.
	Policy func(ctx context.Context, resource schema.GroupResource, name string) (runtime.Object, error)
	// Resource maps a kind to its resource name.
	Resource func(schema.GroupVersionKind) (string, error)
}

var _ admission.ValidationInterface = PolicyParams{}

func (PolicyParams) Handles(o admission.Operation) bool {
	return o == admission.Create || o == admission.Update
}

func (p PolicyParams) Validate(ctx context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	if kind := paramKindOf(a.GetObject()); kind != nil && !equality.Semantic.DeepEqual(kind, paramKindOf(a.GetOldObject())) {
		return p.checkPolicy(ctx, a, kind)
	}
	if binding := bindingOf(a.GetObject()); binding.Ref != nil && !equality.Semantic.DeepEqual(binding, bindingOf(a.GetOldObject())) {
		return p.checkBinding(ctx, a, binding)
	}
	return nil
}

func (p PolicyParams) checkPolicy(ctx context.Context, a admission.Attributes, kind *registrationv1.ParamKind) error {
	request := p.requestFor(a, kind)
	request.Namespace, request.Name = "*", "*"
	if isAllowed(ctx, p.Authorizer, request) {
		return nil
	}
	return forbidField(a, field.NewPath("spec", "paramKind"), fmt.Sprintf(
		`user %v must have "get" permission on all objects of the referenced paramKind (kind=%s, apiVersion=%s)`, request.User, kind.Kind, kind.APIVersion))
}

func (p PolicyParams) checkBinding(ctx context.Context, a admission.Attributes, binding policyBinding) error {
	var kind *registrationv1.ParamKind
	if policy, err := p.Policy(ctx, registrationv1.Resource(binding.Resource), binding.Policy); err == nil {
		kind = paramKindOf(policy)
	}
	request := p.requestFor(a, kind)
	request.Namespace, request.Name = binding.Ref.Namespace, binding.Ref.Name
	if request.Name == "" {
		request.Verb = "list"
	}
	if isAllowed(ctx, p.Authorizer, request) {
		return nil
	}
	detail := fmt.Sprintf("user %v does not have %q permission on the object referenced by paramRef", request.User, request.Verb)
	if request.Resource == "*" {
		detail = fmt.Sprintf("unable to resolve the paramKind of policy %s, and user %v does not have %q permission for all resources", binding.Policy, request.User, request.Verb)
	}
	return forbidField(a, field.NewPath("spec", "paramRef"), detail)
}

// requestFor returns the authorization attributes for a "get" of the given kind. If the kind is unknown, the attributes
// require access to all resources ("*"), because the kind could later be defined as any resource.
func (p PolicyParams) requestFor(a admission.Attributes, kind *registrationv1.ParamKind) authorizer.AttributesRecord {
	request := authorizer.AttributesRecord{User: a.GetUserInfo(), Verb: "get", APIGroup: "*", APIVersion: "*", Resource: "*"}
	if kind == nil {
		return request
	}
	if version, err := schema.ParseGroupVersion(kind.APIVersion); err == nil {
		request.APIGroup, request.APIVersion = version.Group, version.Version
		if resource, err := p.Resource(version.WithKind(kind.Kind)); err == nil {
			request.Resource = resource
		}
	}
	return request
}

func paramKindOf(object runtime.Object) *registrationv1.ParamKind {
	switch policy := object.(type) {
	case *registrationv1.ValidatingAdmissionPolicy:
		return policy.Spec.ParamKind
	case *registrationv1.MutatingAdmissionPolicy:
		return policy.Spec.ParamKind
	}
	return nil
}

// policyBinding holds the fields that validating and mutating policy bindings share. Its fields are exported so that
// equality.Semantic.DeepEqual can compare them.
type policyBinding struct {
	Resource, Policy string
	Ref              *registrationv1.ParamRef
}

func bindingOf(object runtime.Object) policyBinding {
	switch b := object.(type) {
	case *registrationv1.ValidatingAdmissionPolicyBinding:
		return policyBinding{"validatingadmissionpolicies", b.Spec.PolicyName, b.Spec.ParamRef}
	case *registrationv1.MutatingAdmissionPolicyBinding:
		return policyBinding{"mutatingadmissionpolicies", b.Spec.PolicyName, b.Spec.ParamRef}
	}
	return policyBinding{}
}
