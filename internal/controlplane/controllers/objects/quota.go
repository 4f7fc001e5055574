package objects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	library "k8s.io/apiserver/pkg/quota/v1"
	"k8s.io/client-go/kubernetes"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/quota"
)

// Periodic recalculation intervals. resyncUncounted applies to quotas with a resource that is not served or cannot
// be listed.
const (
	quotaResync     = 5 * time.Minute
	resyncUncounted = 10 * time.Second
)

// settling is how long an object charged by admission may take to reach the informer caches.
const settling = time.Second

// unknownToAdmission is how long admission may take to see a new quota or new limits. Until then, a new object
// leads to a recalculation without the usual delay.
const unknownToAdmission = 10 * time.Second

// QuotaConfig holds the controller's dependencies.
type QuotaConfig struct {
	Client    kubernetes.Interface
	Metadata  metadata.Interface
	Informers informer.Factory
	Clock     clock.PassiveClock
	// Shared returns the shared informer of a resource, or nil if there is none.
	Shared func(schema.GroupVersionResource) cache.SharedIndexInformer
	// Watched are the resources whose events trigger a recalculation.
	Watched []schema.GroupVersionResource
}

type quotaController struct {
	QuotaConfig
	quotas   listers.ResourceQuotaLister
	pods     listers.PodLister
	services listers.ServiceLister
	claims   listers.PersistentVolumeClaimLister
	devices  quota.ResourceClaims
	monitors *quotaMonitors
	loop     *reconcile.Loop

	limited sync.Map // by quota key: when the limits last changed
	risen   sync.Map // by quota key: when the usage last increased
	asked   sync.Map // keys of quotas to recalculate immediately
}

// NewQuotaController returns a controller that watches quotas and the objects that they count.
func NewQuotaController(config QuotaConfig) (*reconcile.Loop, error) {
	c := &quotaController{
		QuotaConfig: config, quotas: informer.ResourceQuotas(config.Informers).Lister(),
		pods: informer.Pods(config.Informers).Lister(), services: informer.Services(config.Informers).Lister(),
		claims: informer.PersistentVolumeClaims(config.Informers).Lister(),
	}
	classes, claims := informer.DeviceClasses(config.Informers).Lister(), informer.ResourceClaims(config.Informers).Lister()
	c.devices = quota.ResourceClaims{
		Classes: func() ([]*resourceapi.DeviceClass, error) { return classes.List(labels.Everything()) },
		Claims: func(namespace string) ([]*resourceapi.ResourceClaim, error) {
			return claims.ResourceClaims(namespace).List(labels.Everything())
		},
		Pod: func(namespace, name string) (*v1.Pod, error) { return c.pods.Pods(namespace).Get(name) },
		Now: config.Clock.Now,
	}
	c.loop = reconcile.New("resourcequota_primary", 2, reconcile.ForEach(func(namespace, name string) (*v1.ResourceQuota, error) {
		return c.quotas.ResourceQuotas(namespace).Get(name)
	}, c.reconcile))
	c.monitors = newQuotaMonitors(config, c.enqueue, c.enqueueAll)
	c.loop.RunAlongside(c.monitors.stopWith)
	failed := []error{
		// In this order: for a recreated quota, the first handler clears the state that the second then sets.
		c.loop.WatchChanges(informer.ResourceQuotas(config.Informers).Informer(), c.statusChanged),
		c.loop.WatchChanges(informer.ResourceQuotas(config.Informers).Informer(), c.atOnce(c.limitsChanged)),
		c.loop.WatchChanges(informer.Pods(config.Informers).Informer(), usageChanged(c, c.podUsage)),
		c.loop.WatchChanges(informer.Services(config.Informers).Informer(), usageChanged(c, serviceUsage)),
		c.loop.WatchChanges(informer.PersistentVolumeClaims(config.Informers).Informer(), usageChanged(c, claimUsage)),
		c.loop.Watch(informer.DeviceClasses(config.Informers).Informer(), c.limitingDevices),
	}
	for _, r := range config.Watched {
		informer := config.Shared(r)
		if informer == nil {
			continue
		}
		failed = append(failed, c.loop.WatchChanges(informer, func(old, current any) []string { return c.createdOrDeleted(r.GroupResource(), old, current) }))
	}
	return c.loop, errors.Join(failed...)
}

// atOnce wraps an event handler, and marks the quotas that the handler returns for immediate recalculation. This skips
// the usual wait for new objects to reach the informer caches.
func (c *quotaController) atOnce(keys func(old, current any) []string) func(old, current any) []string {
	return func(old, current any) []string { return c.ask(keys(old, current)) }
}

// ask marks quotas for immediate recalculation and returns their keys.
func (c *quotaController) ask(quotas []string) []string {
	for _, key := range quotas {
		c.asked.Store(key, true)
	}
	return quotas
}

// limitsChanged returns the key of a quota that is new or whose limits have changed, and records the time of the
// change.
func (c *quotaController) limitsChanged(old, current any) []string {
	changed := quotaChanged(old, current)
	for _, key := range changed {
		c.limited.Store(key, c.Clock.Now())
	}
	return changed
}

// statusChanged requeues a quota whose status.used has changed. After an increase, the delay lets the admitted object
// reach the informer caches first. A decrease is requeued too, because a recalculation may have skipped its write after
// comparing with the stale cached status.
func (c *quotaController) statusChanged(old, current any) []string {
	q, exists := current.(*v1.ResourceQuota)
	before, existed := old.(*v1.ResourceQuota)
	switch {
	case !exists:
		c.asked.Delete(reconcile.KeyOf(before))
		c.monitors.retain(func(r schema.GroupResource) bool { return len(c.limiting(r)) > 0 })
		c.limited.Delete(reconcile.KeyOf(before))
		c.risen.Delete(reconcile.KeyOf(before))
	case existed && !library.Equals(q.Status.Used, before.Status.Used):
		if isLower(q.Status.Used, before.Status.Used) {
			c.risen.Store(reconcile.KeyOf(q), c.Clock.Now())
		}
		c.loop.AddAfter(reconcile.KeyOf(q), settling)
	}
	return nil
}

// unsettled returns how long to delay a recalculation so that objects admitted but not yet stored are counted.
func (c *quotaController) unsettled(key string) time.Duration {
	if last, risen := c.risen.Load(key); risen {
		return last.(time.Time).Add(settling).Sub(c.Clock.Now())
	}
	return 0
}

// quotasOf returns the keys of the quotas in an object's namespace that satisfy a predicate.
func (c *quotaController) quotasOf(o any, affected func(*v1.ResourceQuota) bool) (keys []string) {
	object, ok := o.(metav1.Object)
	if !ok || object.GetNamespace() == "" {
		return nil
	}
	quotas, err := c.quotas.ResourceQuotas(object.GetNamespace()).List(labels.Everything())
	if err != nil {
		return nil
	}
	for _, q := range quotas {
		if affected(q) {
			keys = append(keys, reconcile.KeyOf(q))
		}
	}
	return keys
}

// limiting returns the quotas of all namespaces that limit a resource.
func (c *quotaController) limiting(r schema.GroupResource) []*v1.ResourceQuota {
	quotas, _ := c.quotas.List(labels.Everything()) // listing a whole cache cannot fail
	return slices.DeleteFunc(quotas, func(q *v1.ResourceQuota) bool { return !limits(q, r) })
}

// limitingDevices returns the keys of the quotas whose usage depends on DeviceClasses, which name extended resources.
func (c *quotaController) limitingDevices(any) (keys []string) {
	for _, q := range c.limiting(resourceapi.Resource("resourceclaims")) {
		keys = append(keys, reconcile.KeyOf(q))
	}
	return keys
}

func (c *quotaController) enqueueAll(r schema.GroupResource) {
	for _, q := range c.limiting(r) {
		c.loop.AddAfter(reconcile.KeyOf(q), resyncUncounted)
	}
}

func (c *quotaController) enqueue(r schema.GroupResource, old, current any) {
	for _, key := range c.createdOrDeleted(r, old, current) {
		c.loop.Add(key)
	}
}

// createdOrDeleted returns the keys of the quotas to queue without delay. For a deletion, these are all of the object's
// quotas. For a creation, they are those whose limits are so recent that admission may not have charged the object.
// It queues the others with a delay, because a recalculation may have removed the charge before the object was stored.
func (c *quotaController) createdOrDeleted(r schema.GroupResource, old, current any) []string {
	affected := func(q *v1.ResourceQuota) bool { return limits(q, r) }
	switch {
	case current == nil:
		return c.ask(c.quotasOf(old, affected))
	case old != nil:
		return nil
	}
	var recent []string
	for _, key := range c.quotasOf(current, affected) {
		if last, known := c.limited.Load(key); known && c.Clock.Since(last.(time.Time)) <= unknownToAdmission {
			recent = append(recent, key)
		} else {
			c.loop.AddAfter(key, settling)
		}
	}
	return recent
}

// usageChanged returns an event handler that requeues the quotas of which an updated object uses a different amount,
// also by leaving their scope. Only a decrease is urgent.
func usageChanged[T metav1.Object](c *quotaController, usage func(*v1.ResourceQuota, T) v1.ResourceList) func(old, current any) []string {
	return func(old, current any) []string {
		if old == nil || current == nil {
			return nil
		}
		return c.quotasOf(current, func(q *v1.ResourceQuota) bool {
			before, now := usage(q, old.(T)), usage(q, current.(T))
			if isLower(before, now) {
				c.asked.Store(reconcile.KeyOf(q), true)
			}
			// An overdue pod stops counting without any change of its own, so its versions do not differ.
			return !library.Equals(before, now) || current.(T).GetDeletionTimestamp() != nil
		})
	}
}

func (c *quotaController) reconcile(ctx context.Context, q *v1.ResourceQuota) error {
	key := reconcile.KeyOf(q)
	_, asked := c.asked.LoadAndDelete(key)
	if wait := c.unsettled(key); wait > 0 && !asked {
		c.loop.AddAfter(key, wait)
		return nil
	}
	used, complete, failed := c.usage(ctx, q)
	if !asked && isLower(q.Status.Used, used) {
		used, complete, failed = c.confirmedUsage(ctx, q, used)
	}
	after := quotaResync
	if !complete {
		after = resyncUncounted
	}
	c.loop.AddAfter(key, after)
	err := c.writeStatus(ctx, q, used)
	if err != nil && asked {
		c.asked.Store(key, true)
	}
	if err := errors.Join(failed, err); err != nil || complete {
		return err
	}
	return reconcile.Waiting(fmt.Sprint(library.ResourceNames(q.Spec.Hard))) // count/NAME names a CRD
}

func (c *quotaController) writeStatus(ctx context.Context, q *v1.ResourceQuota, used v1.ResourceList) error {
	status := v1.ResourceQuotaStatus{Hard: q.Spec.Hard, Used: used}
	if equality.Semantic.DeepEqual(q.Status, status) {
		return nil
	}
	now := q.DeepCopy()
	now.Status = status
	_, err := c.Client.CoreV1().ResourceQuotas(q.Namespace).UpdateStatus(ctx, now, metav1.UpdateOptions{})
	return apierr.IgnoreNotFound(err)
}
