// Package resourcequota updates the status of ResourceQuotas. The admission plugin enforces the quotas and adds each
// new object to status.used. This controller recalculates status.used when objects are deleted or use fewer resources.
// It also recalculates after each increase, because an admitted request can still fail, for example with AlreadyExists.
package resourcequota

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
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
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
	"github.com/proa-project/proa/internal/controlplane/controllers/served"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/quota"
)

// Periodic recalculation intervals. resyncUnwatched applies to quotas that count a resource without an informer,
// because no events arrive for such resources.
const (
	resync          = 5 * time.Minute
	resyncUnwatched = 10 * time.Second
)

// settling is how long an object charged by admission may take to reach the informer caches.
const settling = time.Second

// unknownToAdmission is how long admission may take to see a new quota or new limits. Until then, the controller counts
// new objects itself.
const unknownToAdmission = 10 * time.Second

// Config holds the controller's dependencies.
type Config struct {
	Client    kubernetes.Interface
	Metadata  metadata.Interface
	Informers informer.Factory
	Clock     clock.PassiveClock
	// Shared returns the shared informer of a resource, or nil if there is none.
	Shared func(schema.GroupVersionResource) cache.SharedIndexInformer
	// Watched are the resources whose events trigger a recalculation.
	Watched []schema.GroupVersionResource
}

type controller struct {
	Config
	quotas   listers.ResourceQuotaLister
	pods     listers.PodLister
	services listers.ServiceLister
	claims   listers.PersistentVolumeClaimLister
	devices  quota.ResourceClaims
	served   sync.Map // caches the served version of each GroupResource that has no informer
	loop     *reconcile.Loop

	limited sync.Map // by quota key: when the limits last changed
	risen   sync.Map // by quota key: when the usage last increased
	asked   sync.Map // keys of quotas to recalculate immediately
}

// New returns a controller that watches quotas and the objects that they count.
func New(config Config) (*reconcile.Loop, error) {
	c := &controller{
		Config: config, quotas: informer.ResourceQuotas(config.Informers).Lister(), pods: informer.Pods(config.Informers).Lister(), services: informer.Services(config.Informers).Lister(),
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
	failed := []error{
		c.loop.WatchChanges(informer.ResourceQuotas(config.Informers).Informer(), c.atOnce(c.limitsChanged)),
		c.loop.WatchChanges(informer.ResourceQuotas(config.Informers).Informer(), c.usageRose),
		c.loop.WatchChanges(informer.Pods(config.Informers).Informer(), c.atOnce(decreased(c, func(p *v1.Pod) v1.ResourceList { return quota.Pod(p, c.Clock.Now()) }))),
		c.loop.WatchChanges(informer.Services(config.Informers).Informer(), c.atOnce(decreased(c, quota.Service))),
		c.loop.WatchChanges(informer.PersistentVolumeClaims(config.Informers).Informer(), c.atOnce(decreased(c, quota.Claim))),
	}
	for _, r := range config.Watched {
		informer := config.Shared(r)
		if informer == nil {
			continue
		}
		failed = append(failed, c.loop.WatchChanges(informer, c.createdOrDeleted))
	}
	return c.loop, errors.Join(failed...)
}

// atOnce wraps an event handler, and marks the quotas that the handler returns for immediate recalculation. This skips
// the usual wait for new objects to reach the informer caches.
func (c *controller) atOnce(keys func(old, current any) []string) func(old, current any) []string {
	return func(old, current any) []string { return c.ask(keys(old, current)) }
}

// ask marks quotas for immediate recalculation and returns their keys.
func (c *controller) ask(quotas []string) []string {
	for _, key := range quotas {
		c.asked.Store(key, true)
	}
	return quotas
}

// limitsChanged returns the key of a quota that is new or whose limits have changed, and records the time of the
// change.
func (c *controller) limitsChanged(old, current any) []string {
	changed := quotaChanged(old, current)
	for _, key := range changed {
		c.limited.Store(key, c.Clock.Now())
	}
	return changed
}

// usageRose requeues a quota when the admission plugin increases its status.used. The requeue is delayed so that the
// newly admitted object can reach the informer caches first.
func (c *controller) usageRose(old, current any) []string {
	q, exists := current.(*v1.ResourceQuota)
	before, existed := old.(*v1.ResourceQuota)
	switch {
	case !exists:
		c.limited.Delete(reconcile.KeyOf(before))
		c.risen.Delete(reconcile.KeyOf(before))
	case existed && isLower(q.Status.Used, before.Status.Used):
		c.risen.Store(reconcile.KeyOf(q), c.Clock.Now())
		c.loop.AddAfter(reconcile.KeyOf(q), settling)
	}
	return nil
}

// unsettled returns how long to delay a recalculation so that objects admitted but not yet stored are counted.
func (c *controller) unsettled(key string) time.Duration {
	if _, asked := c.asked.LoadAndDelete(key); asked {
		return 0
	}
	if last, risen := c.risen.Load(key); risen {
		return last.(time.Time).Add(settling).Sub(c.Clock.Now())
	}
	return 0
}

// quotasOf returns the quotas in the namespace of an object.
func (c *controller) quotasOf(o any) (keys []string) {
	object, ok := o.(metav1.Object)
	if !ok {
		return nil
	}
	quotas, err := c.quotas.ResourceQuotas(object.GetNamespace()).List(labels.Everything())
	if err != nil {
		return nil
	}
	for _, q := range quotas {
		keys = append(keys, q.Namespace+"/"+q.Name)
	}
	return keys
}

// createdOrDeleted returns the keys of the quotas to recalculate. A deletion affects all of the object's quotas. A
// creation affects only quotas whose limits are so recent that admission may not have counted the object.
func (c *controller) createdOrDeleted(old, current any) []string {
	switch {
	case current == nil:
		return c.ask(c.quotasOf(old))
	case old != nil:
		return nil
	}
	return slices.DeleteFunc(c.quotasOf(current), func(key string) bool {
		last, known := c.limited.Load(key)
		return !known || c.Clock.Since(last.(time.Time)) > unknownToAdmission
	})
}

// decreased returns an event handler that requeues an object's quotas when the object's usage decreases.
func decreased[T metav1.Object](c *controller, count func(T) v1.ResourceList) func(old, current any) []string {
	return func(old, current any) []string {
		before, had := old.(T)
		if !had {
			return nil
		}
		// Look up the quotas first, to avoid computing usage in the common case that the namespace has none.
		quotas := c.quotasOf(before)
		now, has := current.(T)
		if len(quotas) == 0 || has && !isLower(count(before), count(now)) && before.GetDeletionTimestamp().Equal(now.GetDeletionTimestamp()) {
			return nil
		}
		return quotas
	}
}

func (c *controller) reconcile(ctx context.Context, q *v1.ResourceQuota) error {
	if wait := c.unsettled(reconcile.KeyOf(q)); wait > 0 {
		c.loop.AddAfter(reconcile.KeyOf(q), wait)
		return nil
	}
	used, unwatched, err := c.usage(ctx, q)
	if err != nil {
		return fmt.Errorf("compute usage of quota %s: %w", reconcile.KeyOf(q), err)
	}
	after := resync
	if unwatched {
		after = resyncUnwatched
	}
	c.loop.AddAfter(reconcile.KeyOf(q), after)
	status := v1.ResourceQuotaStatus{Hard: q.Spec.Hard, Used: used}
	if equality.Semantic.DeepEqual(q.Status, status) {
		return nil
	}
	now := q.DeepCopy()
	now.Status = status
	_, err = c.Client.CoreV1().ResourceQuotas(q.Namespace).UpdateStatus(ctx, now, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		c.asked.Store(reconcile.KeyOf(q), true)
	}
	return err
}

// usage computes the current usage of the resources that a quota limits. It also reports whether any counted
// resource has no informer.
func (c *controller) usage(ctx context.Context, q *v1.ResourceQuota) (used v1.ResourceList, unwatched bool, err error) {
	used = v1.ResourceList{}
	pods, err := c.pods.Pods(q.Namespace).List(labels.Everything())
	if err != nil {
		return nil, false, err
	}
	c.loop.SetSize(reconcile.KeyOf(q), len(pods))
	for _, p := range pods {
		if quota.MatchesPod(q, p) {
			used = library.Add(used, quota.Pod(p, c.Clock.Now()))
		}
	}
	claims, err := c.claims.PersistentVolumeClaims(q.Namespace).List(labels.Everything())
	if err != nil {
		return nil, false, err
	}
	for _, p := range claims {
		if quota.MatchesClaim(q, p) {
			used = library.Add(used, quota.Claim(p))
		}
	}
	if len(quota.Scopes(q)) == 0 {
		if used, unwatched, err = c.addOthers(ctx, q, used); err != nil {
			return nil, false, err
		}
	}
	limited := v1.ResourceList{}
	for name := range q.Spec.Hard {
		n, has := used[name]
		if !has {
			n = resource.Quantity{Format: resource.DecimalSI}
		}
		limited[name] = n
	}
	return limited, unwatched, nil
}

func (c *controller) addOthers(ctx context.Context, q *v1.ResourceQuota, used v1.ResourceList) (_ v1.ResourceList, unwatched bool, err error) {
	services, err := c.services.Services(q.Namespace).List(labels.Everything())
	if err != nil {
		return nil, false, err
	}
	for _, s := range services {
		used = library.Add(used, quota.Service(s))
	}
	claims, err := c.devices.Claims(q.Namespace)
	if err != nil {
		return nil, false, err
	}
	for _, claim := range claims {
		usage, err := c.devices.Usage(claim)
		if err != nil {
			return nil, false, err
		}
		used = library.Add(used, usage)
	}
	for name := range q.Spec.Hard {
		counted, is := quota.ObjectCount(name)
		if _, done := used[name]; !is || done {
			continue
		}
		n, watched, err := c.count(ctx, q.Namespace, schema.GroupResource(counted))
		if err != nil {
			return nil, false, err
		}
		used[name] = *resource.NewQuantity(n, resource.DecimalSI)
		unwatched = unwatched || !watched
	}
	return used, unwatched, nil
}

// count returns the number of objects of a resource, from a cache if there is one.
func (c *controller) count(ctx context.Context, namespace string, gr schema.GroupResource) (n int64, watched bool, err error) {
	for _, r := range c.Watched {
		if informer := c.Shared(r); r.GroupResource() == gr && informer != nil {
			keys, err := informer.GetIndexer().IndexKeys(cache.NamespaceIndex, namespace)
			return int64(len(keys)), true, err
		}
	}
	served, err := c.servedVersion(gr)
	if err != nil || served.Empty() {
		return 0, false, err
	}
	list, err := c.Metadata.Resource(served).Namespace(namespace).List(ctx, metav1.ListOptions{Limit: 1})
	if apierrors.IsNotFound(err) {
		c.served.Delete(gr) // the resource may later be served in another version
		return 0, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	n = int64(len(list.Items))
	if list.RemainingItemCount != nil {
		n += *list.RemainingItemCount
	}
	return n, false, nil
}

// servedVersion returns the served version of a resource; it is empty if there is none.
func (c *controller) servedVersion(gr schema.GroupResource) (schema.GroupVersionResource, error) {
	if found, known := c.served.Load(gr); known {
		return found.(schema.GroupVersionResource), nil
	}
	version, namespaced, err := served.Version(c.Client.Discovery(), gr)
	if err != nil || !namespaced {
		return schema.GroupVersionResource{}, err
	}
	c.served.Store(gr, version)
	return version, nil
}
