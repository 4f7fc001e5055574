package informer

import (
	"maps"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
)

// Term wraps a Factory for a component that stops before the shared informers do, such as a controller that runs for
// one leadership term. Close removes the event handlers that the component added. Two components must not add the same
// indexers at the same time.
//
// All handlers added to an informer before Start share one client-go listener, because each listener costs two
// goroutines and 18 kB. These handlers are called sequentially, so a handler must not block waiting for another.
type Term struct {
	Factory

	mu     sync.Mutex
	remove []func()
	groups map[schema.GroupVersionResource]*handlerGroup // nil after Start
}

// NewTerm wraps a shared Factory for one run of a component.
func NewTerm(shared Factory) *Term {
	return &Term{Factory: shared, groups: map[schema.GroupVersionResource]*handlerGroup{}}
}

// Start starts the informers, and the delivery of events to the handlers.
func (t *Term) Start(stop <-chan struct{}) {
	t.completeGroups()
	t.Factory.Start(stop)
}

func (t *Term) completeGroups() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, g := range t.groups {
		close(g.complete)
	}
	t.groups = nil
}

// Close removes all event handlers that were added through t.
func (t *Term) Close() {
	t.completeGroups()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, remove := range t.remove {
		remove()
	}
	t.remove = nil
}

// Informer returns the shared informer of a resource.
func (t *Term) Informer(r schema.GroupVersionResource) cache.SharedIndexInformer {
	shared := t.Factory.Informer(r)
	if shared == nil {
		return nil
	}
	return &termInformer{shared, t, r}
}

// termInformer remembers the event handlers that are added to a shared informer.
type termInformer struct {
	cache.SharedIndexInformer
	term     *Term
	resource schema.GroupVersionResource
}

func (i *termInformer) AddEventHandler(h cache.ResourceEventHandler) (cache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandlerWithOptions(h, cache.HandlerOptions{})
}

func (i *termInformer) AddEventHandlerWithResyncPeriod(h cache.ResourceEventHandler, resync time.Duration) (cache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandlerWithOptions(h, cache.HandlerOptions{ResyncPeriod: &resync})
}

func (i *termInformer) AddEventHandlerWithOptions(h cache.ResourceEventHandler, o cache.HandlerOptions) (cache.ResourceEventHandlerRegistration, error) {
	i.term.mu.Lock()
	defer i.term.mu.Unlock()
	if i.term.groups == nil || o != (cache.HandlerOptions{}) {
		return i.listen(h, o)
	}
	g := i.term.groups[i.resource]
	if g == nil {
		g = &handlerGroup{complete: make(chan struct{})}
		var err error
		if g.registration, err = i.listen(g, o); err != nil {
			return nil, err
		}
		i.term.groups[i.resource] = g
	}
	return g.add(h), nil
}

// listen adds a listener to the shared informer, to be removed by Term.Close. The caller must hold i.term.mu.
func (i *termInformer) listen(h cache.ResourceEventHandler, o cache.HandlerOptions) (cache.ResourceEventHandlerRegistration, error) {
	r, err := i.SharedIndexInformer.AddEventHandlerWithOptions(h, o)
	if err != nil {
		return nil, err
	}
	i.term.remove = append(i.term.remove, func() { _ = i.RemoveEventHandler(r) }) // fails only for a stopped informer
	return r, nil
}

func (i *termInformer) RemoveEventHandler(r cache.ResourceEventHandlerRegistration) error {
	if m, inGroup := r.(*groupMember); inGroup {
		m.removed.Store(true)
		return nil
	}
	return i.SharedIndexInformer.RemoveEventHandler(r)
}

// AddIndexers adds the indexers, skipping any that exist from an earlier run of the component.
func (i *termInformer) AddIndexers(indexers cache.Indexers) error {
	added := maps.Clone(indexers)
	maps.DeleteFunc(added, func(name string, _ cache.IndexFunc) bool { return i.GetIndexer().GetIndexers()[name] != nil })
	if len(added) == 0 {
		return nil
	}
	return i.SharedIndexInformer.AddIndexers(added)
}
