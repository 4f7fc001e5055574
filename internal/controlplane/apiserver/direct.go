package apiserver

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"

	"github.com/proa-project/proa/internal/controlplane/apiserver/subresource"
	"github.com/proa-project/proa/internal/sys/stack"
)

// loopbackUser is the user of LoopbackConfig.
var loopbackUser = &user.DefaultInfo{Name: user.APIServerUser, Groups: []string{user.SystemPrivilegedGroup, user.AllAuthenticated}}

// Binder returns a fast path equivalent to a pods/binding request from a LoopbackConfig client, including admission, at
// two thirds of the cost (docs/adr/0007). The function may modify the binding. Binder returns nil if auditing is
// enabled.
func (s *Server) Binder() func(context.Context, *corev1.Binding) error {
	own := s.ownWrites.Load()
	if own == nil {
		return nil
	}
	bindings := subresource.LegacyBinding{Binding: subresource.Binding{Pods: s.stores["pods"].Store}}
	return func(ctx context.Context, binding *corev1.Binding) error {
		_, err := own.create(ctx, bindings, binding, "Binding", "pods", "binding")
		return err
	}
}

// EventCreator is like Binder, for requests that create an event. The events have no managed fields.
func (s *Server) EventCreator() func(context.Context, *corev1.Event) (*corev1.Event, error) {
	own := s.ownWrites.Load()
	if own == nil {
		return nil
	}
	return func(ctx context.Context, event *corev1.Event) (*corev1.Event, error) {
		created, err := own.create(ctx, s.stores["events"], event, "Event", "events", "")
		if err != nil {
			return nil, err
		}
		return created.(*corev1.Event), nil
	}
}

// object is an object of the API.
type object interface {
	runtime.Object
	metav1.Object
}

// create passes an object of the core group to admission and to the storage of a resource or of its subresource.
func (o *ownWrites) create(ctx context.Context, storage rest.Creater, obj object, kind, resource, sub string) (runtime.Object, error) {
	stack.Grow()
	ctx = asOwnRequest(ctx, obj.GetNamespace(), resource, sub)
	options := &metav1.CreateOptions{TypeMeta: metav1.TypeMeta{APIVersion: metav1.SchemeGroupVersion.String(), Kind: "CreateOptions"}}
	attributes := admission.NewAttributesRecord(obj, nil, coreV1.WithKind(kind), obj.GetNamespace(), obj.GetName(),
		coreV1.WithResource(resource), sub, admission.Create, options, false, loopbackUser)
	if err := o.mutate(ctx, attributes); err != nil {
		return nil, err
	}
	return storage.Create(ctx, obj, rest.AdmissionToValidateObjectFunc(o.admission, attributes, o.objects), options)
}

// asOwnRequest returns the context of a request by loopbackUser for a resource of the core group.
func asOwnRequest(ctx context.Context, namespace, resource, sub string) context.Context {
	ctx = request.WithRequestInfo(ctx, &request.RequestInfo{APIVersion: coreV1.Version, Resource: resource, Subresource: sub})
	return request.WithUser(request.WithNamespace(ctx, namespace), loopbackUser)
}

// mutate runs mutating admission, which may change the object of the attributes.
func (o *ownWrites) mutate(ctx context.Context, attributes admission.Attributes) error {
	if mutating, ok := o.admission.(admission.MutationInterface); ok {
		return mutating.Admit(ctx, attributes, o.objects)
	}
	return nil
}
