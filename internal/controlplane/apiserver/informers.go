package apiserver

import (
	"context"
	"slices"
	"time"

	apiextensionsv1 "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1"
	metainternalversion "k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/informer"
)

// Informers returns the informer factory that all components of the process share. Its objects are read-only and have
// no managed fields. Run starts all informers requested up to that point. A caller that requests an informer later must
// call Start on the factory.
func (s *Server) Informers() informer.Factory { return storeInformers{informer.Of(s.informers), s} }

// storeInformers is a factory whose informers read the server's stores (docs/adr/0007).
type storeInformers struct {
	informer.Factory
	s *Server
}

func (f storeInformers) Informer(r schema.GroupVersionResource) cache.SharedIndexInformer {
	return f.s.informer(r)
}

// Admission, authorization and flow control watch these groups and resources. The server registers their informers up
// front so that they read storage directly. client-go's default informers would send API requests instead.
var (
	chainGroups    = []string{"admissionregistration.k8s.io", "flowcontrol.apiserver.k8s.io", "rbac.authorization.k8s.io"}
	chainResources = []string{"namespaces", "resourcequotas"}
)

// buildInformers creates the informer factory and registers the informers that the handler chain needs.
func (s *Server) buildInformers() {
	s.informers = informers.NewSharedInformerFactoryWithOptions(s.client, 0, informers.WithTransform(contain.Transform("informer", forCache)))
	for _, r := range s.config.Resources {
		if slices.Contains(chainGroups, r.GroupVersion.Group) || slices.Contains(chainResources, r.Name) {
			s.informer(r.GroupVersion.WithResource(r.Name))
		}
	}
}

// informer returns the shared informer of a resource, or nil if the resource is not supported. The informer reads
// storage directly, except for versions that require conversion by the handlers.
func (s *Server) informer(gvr schema.GroupVersionResource) cache.SharedIndexInformer {
	if gvr == apiextensionsv1.SchemeGroupVersion.WithResource("customresourcedefinitions") {
		return s.crds.Informers.Apiextensions().V1().CustomResourceDefinitions().Informer()
	}

	_, converted := hubs[gvr]
	for _, r := range s.config.Resources {
		if !converted && r.GroupVersion.WithResource(r.Name) == gvr {
			return s.informers.InformerFor(r.New(), func(kubernetes.Interface, time.Duration) cache.SharedIndexInformer {
				return s.newInformer(gvr.GroupResource().String())
			})
		}
	}
	return informer.Of(s.informers).Informer(gvr)
}

// newInformer returns an informer that reads a resource directly from storage.
func (s *Server) newInformer(resource string) cache.SharedIndexInformer {
	// Pass a nil example object to disable the informer's type check. The check would fail, because the watch cache
	// sends objects in a wrapper type, which the forCache transform removes only later.
	i := cache.NewSharedIndexInformerWithOptions(s.watchStore(resource), nil, cache.SharedIndexInformerOptions{
		ObjectDescription: resource, Indexers: cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc},
	})
	_ = i.SetTransform(contain.Transform("informer", forCache)) // fails only for an informer that has started
	return i
}

// forCache prepares an object for an informer cache: it unwraps it to its concrete type and strips managedFields, which
// are large and which no component reads.
func forCache(obj any) (any, error) {
	if shared, ok := obj.(runtime.CacheableObject); ok {
		obj = shared.GetObject()
	}
	if m, ok := obj.(metav1.Object); ok {
		m.SetManagedFields(nil)
	}
	return obj, nil
}

// watchStore lists and watches one of the server's stores, bypassing the handler chain. An event's object may be a
// runtime.CacheableObject, which the watch cache shares between watchers.
func (s *Server) watchStore(resource string) *cache.ListWatch {
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			asked, err := toInternalOptions(o)
			if err != nil {
				return nil, err
			}
			return s.stores[resource].List(requestContext(ctx, ""), asked)
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			asked, err := toInternalOptions(o)
			if err != nil {
				return nil, err
			}
			w, err := s.stores[resource].Watch(requestContext(ctx, ""), asked)
			// Stop the watch after TimeoutSeconds. Watch caches are sometimes replaced to free memory, and an endless
			// watch would keep the old cache alive.
			if err == nil && o.TimeoutSeconds != nil {
				limited, cancel := context.WithTimeout(ctx, time.Duration(*o.TimeoutSeconds)*time.Second)
				context.AfterFunc(limited, func() {
					cancel()
					w.Stop()
				})
			}
			return w, err
		},
	}
}

func toInternalOptions(o metav1.ListOptions) (*metainternalversion.ListOptions, error) {
	out := &metainternalversion.ListOptions{}
	return out, metainternalversion.Convert_v1_ListOptions_To_internalversion_ListOptions(&o, out, nil)
}
