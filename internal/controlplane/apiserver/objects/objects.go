// Package objects reads the server's storage for authentication, authorization and admission. It reads from the watch
// cache, falling back to etcd for single objects on a cache miss.
package objects

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metainternalversion "k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"

	"github.com/proa-project/proa/internal/controlplane/apiserver/resource"
)

// Get returns one object. Callers must not change it.
func Get[T runtime.Object](ctx context.Context, from rest.Getter, namespace, name string) (T, error) {
	obj, err := from.Get(inside(ctx, from, namespace), name, &metav1.GetOptions{ResourceVersion: "0"})
	if err != nil {
		return GetLatest[T](ctx, from, namespace, name)
	}
	return obj.(T), nil
}

// GetLatest reads one object from etcd, for callers that know the cache may be stale.
func GetLatest[T runtime.Object](ctx context.Context, from rest.Getter, namespace, name string) (T, error) {
	obj, err := from.Get(inside(ctx, from, namespace), name, &metav1.GetOptions{})
	if err != nil {
		var none T
		return none, err
	}
	return obj.(T), nil
}

// List returns the cached objects in a namespace, or in all namespaces if namespace is empty.
func List[T runtime.Object](ctx context.Context, from rest.Lister, namespace string) (out []T, err error) {
	return ListMatching[T](ctx, from, namespace, &metainternalversion.ListOptions{})
}

// ListMatching returns the objects that match the selectors in o from the cache.
func ListMatching[T runtime.Object](ctx context.Context, from rest.Lister, namespace string, o *metainternalversion.ListOptions) (out []T, err error) {
	o.ResourceVersion = "0"
	return listWith[T](ctx, from, namespace, o)
}

// ListLatest is like List, but does a consistent read.
func ListLatest[T runtime.Object](ctx context.Context, from rest.Lister, namespace string) ([]T, error) {
	return listWith[T](ctx, from, namespace, &metainternalversion.ListOptions{})
}

func listWith[T runtime.Object](ctx context.Context, from rest.Lister, namespace string, o *metainternalversion.ListOptions) (out []T, err error) {
	list, err := from.List(inside(ctx, from, namespace), o)
	if err != nil {
		return nil, err
	}
	err = meta.EachListItem(list, func(obj runtime.Object) error {
		out = append(out, obj.(T))
		return nil
	})
	return out, err
}

// described is implemented by stores that expose their resource.Resource.
type described interface{ Resource() resource.Resource }

// inside returns a request context for an internal call to the given store. It replaces the current request's
// RequestInfo, so that errors name the store's resource instead of the resource that the client requested.
func inside(ctx context.Context, from any, namespace string) context.Context {
	info := &request.RequestInfo{}
	if store, ok := from.(described); ok {
		r := store.Resource()
		info.APIGroup, info.Resource = r.GroupVersion.Group, r.Name
	}
	return request.WithNamespace(request.WithRequestInfo(ctx, info), namespace)
}
