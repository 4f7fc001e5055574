package admit

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
)

// NamespaceExists rejects writes in a namespace that does not exist.
func NamespaceExists(namespace namespaceGetter) admission.Interface {
	return Plugin[runtime.Object]{Resource: everyResource, Operations: []admission.Operation{admission.Create, admission.Update, admission.Delete},
		Check: func(ctx context.Context, r Request[runtime.Object]) (err error) {
			if isInNamespace(r) {
				_, err = namespace(ctx, r.GetNamespace())
			}
			return err
		}}
}

// NamespaceAutoProvision creates the namespace of a new object if it does not exist.
func NamespaceAutoProvision(namespace namespaceGetter, client coreclient.NamespaceInterface) admission.Interface {
	return Plugin[runtime.Object]{Resource: everyResource, Operations: onCreate,
		Mutate: func(ctx context.Context, r Request[runtime.Object]) error {
			if r.IsDryRun() || !isInNamespace(r) {
				return nil
			}
			_, err := namespace(ctx, r.GetNamespace())
			if notFound(err) {
				_, err = client.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: r.GetNamespace()}}, metav1.CreateOptions{})
			}
			if err != nil && !apierrors.IsAlreadyExists(err) {
				return admission.NewForbidden(r, err)
			}
			return nil
		}}
}

func isInNamespace(a admission.Attributes) bool {
	return a.GetNamespace() != "" && a.GetResource().GroupResource() != corev1.Resource("namespaces")
}
