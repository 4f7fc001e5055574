package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/sys/wallclock"
)

// Limits of the backoff after a failed reconciliation.
const (
	minRetryDelay = 20 * time.Millisecond
	maxRetryDelay = 30 * time.Second
)

// Func reconciles the object with the key namespace/name. It is called again after an error, and never
// concurrently for the same key.
type Func func(ctx context.Context, key string) error

// ForEach returns a Func that looks up each key's object with the first function and reconciles it with the second. It
// ignores the keys of deleted objects.
func ForEach[T any](get func(namespace, name string) (T, error), do func(ctx context.Context, object T) error) Func {
	return func(ctx context.Context, key string) error {
		namespace, name, err := cache.SplitMetaNamespaceKey(key)
		if err != nil {
			return err
		}
		object, err := get(namespace, name)
		if err != nil {
			return apierr.IgnoreNotFound(err)
		}
		return do(ctx, object)
	}
}

// KeyOf returns the key of a namespaced object.
func KeyOf(object metav1.Object) string { return object.GetNamespace() + "/" + object.GetName() }

// Loop calls a Func for each key in its work queue.
type Loop struct {
	Name      string
	reconcile Func
	workers   int
	queue     workqueue.TypedRateLimitingInterface[string]
	order     *fairQueue
	wall      *wallclock.Clock
	waiter    *Waiter
	synced    []cache.DoneChecker
	alongside []func(context.Context)

	mu      sync.Mutex
	sizes   map[string]int  // number of objects examined to reconcile each key; see SetSize
	delayed map[string]bool // keys that were passed to AddAfter since their last reconciliation began
}

// New returns a loop with the given number of workers. The name appears in logs and work queue metrics, and should
// match kube-controller-manager's queue name.
func New(name string, workers int, do Func) *Loop {
	limiter := workqueue.NewTypedItemExponentialFailureRateLimiter[string](minRetryDelay, maxRetryDelay)
	order := newFairQueue()
	ready := workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[string]{Name: name, Clock: queueClock{}, Queue: order})
	delayed := workqueue.NewTypedDelayingQueueWithConfig(workqueue.TypedDelayingQueueConfig[string]{Name: name, Clock: queueClock{}, Queue: ready})
	queue := workqueue.NewTypedRateLimitingQueueWithConfig(limiter, workqueue.TypedRateLimitingQueueConfig[string]{DelayingQueue: delayed})
	l := &Loop{Name: name, reconcile: do, workers: workers, queue: queue, order: order, wall: wallclock.System, sizes: map[string]int{}, delayed: map[string]bool{}}
	l.WakeBy(new(Hub))
	return l
}

// WakeBy sets the hub whose changes retry failed keys early. It must be called before Run.
func (l *Loop) WakeBy(hub *Hub) { l.waiter = hub.NewWaiter(l.queue.AddAfter) }

// Waiting is the result of a Func that lacks an object, but wants no retry with backoff. Its text names the object, whose
// next change queues the key again.
type Waiting string

func (w Waiting) Error() string { return string(w) }

// SetNamespaceFunc sets how a key is mapped to its namespace, for loops whose keys are not namespace/name. It
// must be called before any key is queued. namespaceOf runs under the queue's lock, so it must not queue keys
// or wait for code that does.
func (l *Loop) SetNamespaceFunc(namespaceOf func(key string) string) {
	l.order.namespaceOf = namespaceOf
}

// Add queues a key.
func (l *Loop) Add(key string) { l.queue.Add(key) }

// These constants control event batching. If reconciling a key examines at least largeSize objects, events for that key
// are delayed by delayPerObject for each object. At most maxSizes such keys are tracked.
const (
	largeSize      = 50
	delayPerObject = 100 * time.Microsecond
	maxSizes       = 10_000
)

// SetSize records how many objects are examined to reconcile a key. Events for that key are then delayed in proportion
// to the count, which batches them. Without batching, starting n pods would cost O(n²).
func (l *Loop) SetSize(key string, objects int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if objects < largeSize {
		delete(l.sizes, key)
		return
	}
	if len(l.sizes) >= maxSizes { // start over, because most entries belong to deleted objects by now
		clear(l.sizes)
	}
	l.sizes[key] = objects
}

func (l *Loop) addChanged(key string) {
	l.mu.Lock()
	objects := l.sizes[key]
	l.mu.Unlock()
	l.queue.AddAfter(key, time.Duration(objects)*delayPerObject)
}

// Watch maps each changed object to queue keys with the given function. If the function is nil, it queues the object's
// own key. Watch must be called before Run.
func (l *Loop) Watch(informer cache.SharedIndexInformer, keys func(object any) []string) error {
	if keys == nil {
		keys = ownKey
	}
	return l.WatchChanges(informer, func(old, current any) []string {
		if current == nil {
			return keys(old)
		}
		return keys(current)
	})
}

// WatchChanges is like Watch, but passes both the old and the current object. The old object is nil for a creation, and
// the current object is nil for a deletion. If both are set, they have the same UID: an informer that relists reports a
// recreated object as an update, which is passed on as a deletion and a creation.
func (l *Loop) WatchChanges(informer cache.SharedIndexInformer, keys func(old, current any) []string) error {
	add := func(old, current any) {
		for _, k := range keys(old, current) {
			l.addChanged(k)
		}
	}
	registration, err := informer.AddEventHandler(contain.Handler(l.Name, cache.ResourceEventHandlerFuncs{
		AddFunc: func(o any) { add(nil, o) },
		UpdateFunc: func(old, current any) {
			if old.(metav1.Object).GetUID() != current.(metav1.Object).GetUID() {
				add(old, nil)
				old = nil
			}
			add(old, current)
		},
		DeleteFunc: func(o any) {
			if tombstone, ok := o.(cache.DeletedFinalStateUnknown); ok {
				o = tombstone.Obj
			}
			add(o, nil)
		},
	}))
	if err != nil {
		return fmt.Errorf("%s controller: %w", l.Name, err)
	}
	l.synced = append(l.synced, registration.HasSyncedChecker())
	return nil
}

// WatchOwners queues the key of each changed object. When an object is deleted, it also calls the given functions with
// its UID, so that the controller can discard its state for that object.
func (l *Loop) WatchOwners(informer cache.SharedIndexInformer, forget ...func(types.UID)) error {
	return l.WatchChanges(informer, func(old, current any) []string {
		if current != nil {
			return ownKey(current)
		}
		for _, f := range forget {
			f(old.(metav1.Object).GetUID())
		}
		return ownKey(old)
	})
}

// WaitFor makes Run wait for an informer to sync, without subscribing to its events.
func (l *Loop) WaitFor(informer cache.SharedIndexInformer) {
	l.synced = append(l.synced, informer.HasSyncedChecker())
}

// RunAlongside registers a function that Run starts in a goroutine and waits for before returning.
func (l *Loop) RunAlongside(run func(ctx context.Context)) { l.alongside = append(l.alongside, run) }

func ownKey(o any) []string {
	key, err := cache.MetaNamespaceKeyFunc(o)
	if err != nil {
		return nil
	}
	return []string{key}
}

// Run processes keys until ctx is canceled, and returns after all workers have finished.
func (l *Loop) Run(ctx context.Context) error {
	unhook := context.AfterFunc(ctx, l.queue.ShutDown)
	defer unhook()
	defer l.wall.OnJump(l.addDelayed)()
	var workers sync.WaitGroup
	defer workers.Wait()
	for _, run := range l.alongside {
		workers.Go(func() { run(ctx) })
	}
	if !cache.WaitFor(ctx, "", l.synced...) {
		return nil
	}
	for range l.workers {
		workers.Go(func() {
			for l.processNext(ctx) {
			}
		})
	}
	return nil
}

func (l *Loop) processNext(ctx context.Context) bool {
	key, shutdown := l.queue.Get()
	if shutdown {
		return false
	}
	defer l.queue.Done(key)
	if l.waiter.hub.holds.park(l, key) {
		return true
	}

	defer l.trackDelay(key)()
	began := l.waiter.Now()
	switch err := contain.Run(l.Name, key, func() error { return l.reconcile(ctx, key) }); {
	case err == nil:
		l.queue.Forget(key)
		l.waiter.Forget(key)
	case errors.As(err, new(Waiting)):
		l.queue.Forget(key)
		l.waiter.Wait(key, began, Failure{Namespace: l.order.namespaceOf(key), Text: err.Error()})
	case apierrors.IsConflict(err): // a stale informer cache; not worth logging
		l.queue.AddRateLimited(key)
	case ctx.Err() == nil:
		slog.Warn("Reconciling failed", "controller", l.Name, "key", key, "err", err)
		l.queue.AddRateLimited(key)
		l.waiter.Wait(key, began, Failure{Namespace: l.order.namespaceOf(key), Text: err.Error()})
	}
	return true
}
