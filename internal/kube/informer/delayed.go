package informer

import (
	"log/slog"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
)

// Delayed is a Factory whose informers do not register event handlers until the Until channel is closed. Handlers
// therefore never see objects that were deleted before that point.
type Delayed struct {
	Factory
	Until  <-chan struct{}
	Cancel <-chan struct{} // if Cancel is closed before Until, the handlers are never added
}

// Informer returns the shared informer of a resource.
func (d Delayed) Informer(r schema.GroupVersionResource) cache.SharedIndexInformer {
	shared := d.Factory.Informer(r)
	if shared == nil {
		return nil
	}
	return delayedInformer{shared, d}
}

type delayedInformer struct {
	cache.SharedIndexInformer
	delay Delayed
}

func (i delayedInformer) AddEventHandler(h cache.ResourceEventHandler) (cache.ResourceEventHandlerRegistration, error) {
	synced := make(delayedRegistration)
	go func() {
		select {
		case <-i.delay.Cancel:
			return
		case <-i.delay.Until:
		}
		r, err := i.SharedIndexInformer.AddEventHandler(h)
		if err != nil {
			slog.Warn("A delayed event handler was not added", "err", err) // the informer has stopped
			return
		}
		select {
		case <-i.delay.Cancel:
		case <-r.HasSyncedChecker().Done():
			close(synced)
		}
	}()
	return synced, nil
}

// delayedRegistration is closed when the handler has been added and has seen all objects.
type delayedRegistration chan struct{}

func (delayedRegistration) Name() string                          { return "delayed handler" }
func (r delayedRegistration) Done() <-chan struct{}               { return r }
func (r delayedRegistration) HasSynced() bool                     { return cache.IsDone(r) }
func (r delayedRegistration) HasSyncedChecker() cache.DoneChecker { return r }
