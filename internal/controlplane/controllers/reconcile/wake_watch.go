package reconcile

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/informer"
)

// WatchChanges returns a hub that receives the cluster's changes until ctx is canceled. The caller starts the informers.
func WatchChanges(ctx context.Context, informers informer.Factory, client metadata.Interface) (*Hub, error) {
	h := new(Hub)
	if err := h.holds.watch(informer.Namespaces(informers).Informer()); err != nil {
		return nil, fmt.Errorf("watch namespaces: %w", err)
	}
	for r, rule := range sharedRules {
		p := publisher{h, rule}
		_, err := informers.Informer(r).AddEventHandler(contain.Handler("wake", cache.ResourceEventHandlerFuncs{
			AddFunc: func(o any) { p.publish(nil, o) }, UpdateFunc: p.publish, DeleteFunc: func(o any) { p.publish(o, nil) },
		}))
		if err != nil {
			return nil, fmt.Errorf("watch %s: %w", r.Resource, err)
		}
	}
	for r, rule := range metadataRules {
		objects := client.Resource(r)
		source := &cache.ListWatch{
			ListWithContextFunc:  func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return objects.List(ctx, o) },
			WatchFuncWithContext: objects.Watch,
		}
		go cache.NewNamedReflector("wake "+r.Resource, source, &metav1.PartialObjectMetadata{}, publisher{h, rule}, 0).RunWithContext(ctx)
	}
	return h, nil
}

// publisher applies a rule to events. It is also a reflector's store that keeps nothing.
type publisher struct {
	hub  *Hub
	rule wakeRule
}

func (p publisher) publish(old, current any) {
	if tombstone, ok := old.(cache.DeletedFinalStateUnknown); ok {
		old = tombstone.Obj
	}
	before, _ := old.(metav1.Object)
	now, _ := current.(metav1.Object)
	if before != nil && now != nil && before.GetResourceVersion() == now.GetResourceVersion() {
		return // a relist
	}
	if c := p.rule(before, now); len(c.Terms) > 0 {
		p.hub.Publish(c)
	}
}

func (p publisher) Add(o any) error    { return p.Replace([]any{o}, "") }
func (p publisher) Update(o any) error { return p.Add(o) }
func (publisher) Delete(any) error     { return nil }
func (publisher) Resync() error        { return nil }

func (p publisher) Replace(objects []any, _ string) error {
	for _, o := range objects {
		p.publish(nil, o)
	}
	return nil
}
