package objects

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/contain"
)

// monitorComponent is the component name under which panics in the watch event handlers are reported.
const monitorComponent = "garbage_collector_graph_changes"

// kindMonitor watches the objects of one kind and adds them to the ownership graph.
type kindMonitor struct {
	kind   kind
	synced func() bool
	stop   func()
	// dormancy is nil for a shared informer.
	dormancy *dormancy
}

// feed receives the watch events that update the ownership graph.
type feed interface {
	observed(kind kind, o metav1.Object)
	deleted(uid types.UID)
	replaced(kind kind, uids map[types.UID]bool) // called after a list with the UIDs of all listed objects
}

// watchMetadata watches a kind without storing its objects, once it has some. The watch runs until the monitor is stopped
// or ctx is canceled, and calls done when it exits.
func watchMetadata(ctx context.Context, client metadata.Interface, storage GarbageStorage, k kind, f feed, done func()) *kindMonitor {
	ctx, cancel := context.WithCancel(ctx)
	s := &sink{kind: k, feed: f}
	objects := client.Resource(k.resource)
	source := cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return objects.List(ctx, o) },
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			return objects.Watch(ctx, o)
		},
	}, client)
	reflector := cache.NewReflectorWithOptions(source, &metav1.PartialObjectMetadata{}, s, cache.ReflectorOptions{Name: "garbage/" + k.resource.Resource})

	dormant, interrupt := context.WithCancel(ctx)
	d := &dormancy{interrupt: interrupt, listed: s.synced.Load}
	go func() {
		defer done()
		if storage != nil {
			storage.WhileEmpty(dormant, k.resource, func() { d.wasEmpty.Store(true) })
		}
		d.end()
		reflector.RunWithContext(ctx)
	}()
	return &kindMonitor{kind: k, synced: func() bool { return d.wasEmpty.Load() || d.listed() }, stop: cancel, dormancy: d}
}

// watchShared returns a monitor that is backed by an existing shared informer.
func watchShared(informer cache.SharedIndexInformer, k kind, f feed) (*kindMonitor, error) {
	registration, err := informer.AddEventHandler(contain.Handler(monitorComponent, cache.ResourceEventHandlerFuncs{
		AddFunc: func(o any) { f.observed(k, o.(metav1.Object)) },
		UpdateFunc: func(old, o any) {
			if uid := old.(metav1.Object).GetUID(); uid != o.(metav1.Object).GetUID() {
				f.deleted(uid) // a relist reports a recreated object as an update
			}
			f.observed(k, o.(metav1.Object))
		},
		DeleteFunc: func(o any) {
			if tombstone, ok := o.(cache.DeletedFinalStateUnknown); ok {
				o = tombstone.Obj
			}
			if object, ok := o.(metav1.Object); ok {
				f.deleted(object.GetUID())
			}
		},
	}))
	if err != nil {
		return nil, fmt.Errorf("watch %s: %w", k.resource.Resource, err)
	}
	stop := func() { _ = informer.RemoveEventHandler(registration) }
	return &kindMonitor{kind: k, synced: registration.HasSynced, stop: stop}, nil
}

// sink is a reflector store that forwards changes to the garbage collector instead of storing objects.
type sink struct {
	kind   kind
	feed   feed
	synced atomic.Bool
}

var _ cache.ReflectorStore = (*sink)(nil)

var errNoObject = errors.New("not an object with metadata")

func (s *sink) Add(o any) error {
	object, ok := o.(metav1.Object)
	if !ok {
		return errNoObject
	}
	contain.Do(monitorComponent, cache.MetaObjectToName(object).String(), func() { s.feed.observed(s.kind, object) })
	return nil
}

func (s *sink) Update(o any) error { return s.Add(o) }

func (s *sink) Delete(o any) error {
	object, ok := o.(metav1.Object)
	if !ok {
		return errNoObject
	}
	contain.Do(monitorComponent, cache.MetaObjectToName(object).String(), func() { s.feed.deleted(object.GetUID()) })
	return nil
}

func (s *sink) Replace(list []any, _ string) error {
	uids := make(map[types.UID]bool, len(list))
	for _, o := range list {
		if err := s.Add(o); err != nil {
			return err
		}
		uids[o.(metav1.Object).GetUID()] = true
	}
	s.feed.replaced(s.kind, uids)
	s.synced.Store(true)
	return nil
}

func (s *sink) Resync() error { return nil }
