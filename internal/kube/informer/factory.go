package informer

import (
	"reflect"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
)

// Factory provides shared informers.
type Factory interface {
	// Informer returns the informer for a resource, or nil if client-go does not know the resource. The first call creates
	// the informer, which runs after the next Start.
	Informer(schema.GroupVersionResource) cache.SharedIndexInformer
	// Start starts the informers that were created since the last call. They run until stop is closed.
	Start(stop <-chan struct{})
	// WaitForCacheSync blocks until the started informers have synced or stop is closed. It reports, per object type,
	// whether the informer synced.
	WaitForCacheSync(stop <-chan struct{}) map[reflect.Type]bool
	// Shutdown waits until the informers have stopped.
	Shutdown()
}

// Kind provides the informer of one kind of object, with a lister of type L.
type Kind[L any] struct {
	factory   Factory
	resource  schema.GroupVersionResource
	newLister func(cache.Indexer) L
}

func kind[L any](f Factory, version schema.GroupVersion, resource string, newLister func(cache.Indexer) L) Kind[L] {
	return Kind[L]{f, version.WithResource(resource), newLister}
}

// Informer returns the shared informer.
func (k Kind[L]) Informer() cache.SharedIndexInformer { return k.factory.Informer(k.resource) }

// Lister returns a lister of the informer's objects, which must not be changed.
func (k Kind[L]) Lister() L { return k.newLister(k.Informer().GetIndexer()) }

// New returns a factory with a new set of informers.
func New(client kubernetes.Interface) Factory {
	return Of(informers.NewSharedInformerFactory(client, 0))
}

// Of wraps a client-go SharedInformerFactory as a Factory.
func Of(shared informers.SharedInformerFactory) Factory { return clientGo{shared} }

type clientGo struct {
	informers.SharedInformerFactory
}

func (c clientGo) Informer(r schema.GroupVersionResource) cache.SharedIndexInformer {
	generic, err := c.ForResource(r)
	if err != nil {
		return nil
	}
	return generic.Informer()
}
