package apiserver

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"

	"github.com/proa-project/proa/internal/apiserver/subresource"
	"github.com/proa-project/proa/internal/kit/stack"
)

// loopbackUser is the user of LoopbackConfig.
var loopbackUser = &user.DefaultInfo{Name: user.APIServerUser, Groups: []string{user.SystemPrivilegedGroup, user.AllAuthenticated}}

// Binder returns a function that has the effect of a request for pods/binding by a client of LoopbackConfig, with its admission,
// at two thirds of the cost (docs/adr/0007). It may change the binding. Binder returns nil while requests are audited.
func (s *Server) Binder() func(context.Context, *corev1.Binding) error {
	own := s.ownWrites.Load()
	if own == nil {
		return nil
	}
	return func(ctx context.Context, binding *corev1.Binding) error { return s.bind(ctx, own, binding) }
}

func (s *Server) bind(ctx context.Context, own *ownWrites, binding *corev1.Binding) error {
	stack.Grow()
	ctx = request.WithUser(requestContext(ctx, binding.Namespace), loopbackUser)
	options := &metav1.CreateOptions{TypeMeta: metav1.TypeMeta{APIVersion: metav1.SchemeGroupVersion.String(), Kind: "CreateOptions"}}
	attributes := admission.NewAttributesRecord(binding, nil, coreV1.WithKind("Binding"), binding.Namespace, binding.Name,
		coreV1.WithResource("pods"), "binding", admission.Create, options, false, loopbackUser)
	if mutating, ok := own.admission.(admission.MutationInterface); ok {
		if err := mutating.Admit(ctx, attributes, own.objects); err != nil {
			return err
		}
	}
	validate := rest.AdmissionToValidateObjectFunc(own.admission, attributes, own.objects)
	_, err := subresource.Binding{Pods: s.stores["pods"].Store}.Create(ctx, attributes.GetName(), binding, validate, options)
	return err
}
