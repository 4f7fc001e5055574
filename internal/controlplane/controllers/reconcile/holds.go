package reconcile

import (
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/restoring"
)

// holds keeps back the keys of the namespaces that restores hold. The zero value keeps back none.
type holds struct {
	namespaces cache.Store

	mu     sync.Mutex
	parked map[string]map[parkedKey]bool // by namespace
}

type parkedKey struct {
	loop *Loop
	key  string
}

func (h *holds) watch(namespaces cache.SharedIndexInformer) error {
	h.namespaces = namespaces.GetStore()
	h.parked = map[string]map[parkedKey]bool{}
	_, err := namespaces.AddEventHandler(cache.ResourceEventHandlerFuncs{
		UpdateFunc: func(_, namespace any) { h.requeue(namespace) }, DeleteFunc: h.requeue,
	})
	return err
}

// park reports whether a key's namespace is held. The key is then queued again when that changes, or the hold expires.
func (h *holds) park(l *Loop, key string) bool {
	if h.namespaces == nil {
		return false
	}
	name := l.order.namespaceOf(key)

	// With the lock, the event of a later version of the namespace finds the key.
	h.mu.Lock()
	defer h.mu.Unlock()
	namespace, exists, _ := h.namespaces.GetByKey(name) // a cache cannot fail
	if !exists {
		return false
	}
	hold, isHeld := restoring.HoldOf(namespace.(metav1.Object), time.Now())
	if !isHeld {
		return false
	}

	if h.parked[name] == nil {
		h.parked[name] = map[parkedKey]bool{}
	}
	h.parked[name][parkedKey{l, key}] = true
	if !hold.Until.IsZero() {
		l.queue.AddAfter(key, time.Until(hold.Until))
	}
	return true
}

func (h *holds) requeue(namespace any) {
	name, _ := cache.DeletionHandlingMetaNamespaceKeyFunc(namespace) // it has metadata
	h.mu.Lock()
	parked := h.parked[name]
	delete(h.parked, name)
	h.mu.Unlock()

	for p := range parked {
		p.loop.Add(p.key)
	}
}
