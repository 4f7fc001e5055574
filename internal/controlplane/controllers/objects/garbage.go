package objects

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/lru"

	"github.com/proa-project/proa/internal/controlplane/controllers/podcontrol"
	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/fidelity"
	"github.com/proa-project/proa/internal/kube/restoring"
)

const (
	garbageWorkers = 6
	// discoverKey is the queue key that triggers API discovery.
	discoverKey = "kinds"
	// absentOwners is the size of the cache of nonexistent owners. The cache saves requests when a deleted owner
	// had many dependents.
	absentOwners = 500
	// releasedOwners is the size of the cache of owners that were deleted with the orphan policy.
	releasedOwners = 10_000
	// releasedFor is how long such an owner is remembered.
	releasedFor = 10 * time.Second
	// unwatchedOwner is the requeue delay for an object whose owner exists but cannot be watched.
	unwatchedOwner = 30 * time.Second
	rediscover     = 5 * time.Minute
	// awaitList is the requeue delay for an object that needs the initial list of a resource.
	awaitList = 20 * time.Millisecond
	// syncTimeout limits the wait for resources that can't be listed, for example because of a broken webhook.
	syncTimeout = 30 * time.Second
)

// afterNewKind lists the delays for rerunning discovery after a CRD or APIService changes. The API server takes some
// time to serve new resources.
var afterNewKind = []time.Duration{100 * time.Millisecond, time.Second, 5 * time.Second}

// kindSources are the resources that add new kinds.
var kindSources = map[schema.GroupResource]bool{
	{Group: "apiextensions.k8s.io", Resource: "customresourcedefinitions"}: true,
	{Group: "apiregistration.k8s.io", Resource: "apiservices"}:             true,
}

// GarbageComponent names the source of the controller's events.
const GarbageComponent = "garbage-collector-controller"

// GarbageConfig holds the garbage collector's dependencies.
type GarbageConfig struct {
	Discovery discovery.ServerResourcesInterface
	Metadata  metadata.Interface
	Recorder  record.EventRecorder
	// Shared returns the shared informer of a resource, or nil if there is none.
	Shared func(schema.GroupVersionResource) cache.SharedIndexInformer
	// Storage may be nil, and then empty resources are watched too.
	Storage GarbageStorage
}

type garbageCollector struct {
	GarbageConfig
	graph  *graph
	absent *lru.Cache // set of nonexistent owners, keyed by identity
	// released holds the UIDs of owners deleted with the orphan policy. A controller may still be creating dependents when
	// such an owner disappears; this cache ensures that they are orphaned too.
	released *utilcache.LRUExpireCache
	loop     *reconcile.Loop
	changed  atomic.Pointer[time.Time] // last change of a CRD or APIService
	next     time.Time                 // earliest next discovery; used only by discover, which never runs concurrently

	mu       sync.Mutex
	kinds    map[schema.GroupKind]kind
	monitors map[schema.GroupVersionKind]*kindMonitor
	all      context.Context // parent context of all resource watches
	running  sync.WaitGroup
	complete bool // all resource watches have delivered their initial list
	since    time.Time
}

// NewGarbageCollector returns the garbage collector.
func NewGarbageCollector(config GarbageConfig) (*reconcile.Loop, error) {
	registerGarbageMetrics()
	c := &garbageCollector{
		GarbageConfig: config, graph: newGraph(), absent: lru.New(absentOwners), released: utilcache.NewLRUExpireCache(releasedOwners),
		kinds: map[schema.GroupKind]kind{}, monitors: map[schema.GroupVersionKind]*kindMonitor{},
	}
	c.loop = reconcile.New("garbage_collector_attempt_to_delete", garbageWorkers, c.reconcile)
	c.loop.SetNamespaceFunc(func(key string) string { return c.graph.namespaceOf(types.UID(key)) })
	c.loop.RunAlongside(c.run)
	return c.loop, nil
}

// run triggers the first discovery, and stops all resource watches when ctx is canceled.
func (c *garbageCollector) run(ctx context.Context) {
	c.mu.Lock()
	c.all, c.since = ctx, time.Now()
	c.mu.Unlock()
	c.loop.Add(discoverKey)
	<-ctx.Done()
	c.mu.Lock()
	for _, m := range c.monitors {
		m.stop()
	}
	c.mu.Unlock()
	c.running.Wait()
}

func (c *garbageCollector) reconcile(ctx context.Context, key string) error {
	if key == discoverKey {
		err := c.discover()
		return errors.Join(err, c.wakeUsed(ctx)) // an aggregated API may have taken over a dormant resource
	}
	if !c.isComplete() {
		c.loop.AddAfter(key, awaitList) // retry once the ownership graph has finished its initial sync
		return nil
	}
	return c.collect(ctx, types.UID(key))
}

// isComplete reports whether the graph has finished its initial sync. Until then, an owner could wrongly appear
// to have no dependents.
func (c *garbageCollector) isComplete() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.complete {
		return true
	}
	for _, m := range c.monitors {
		if !m.synced() && time.Since(c.since) < syncTimeout {
			return false
		}
	}
	c.complete = len(c.monitors) > 0
	return c.complete
}

var _ feed = (*garbageCollector)(nil)

func (c *garbageCollector) observed(k kind, o metav1.Object) {
	id := identity{kind: k.kind, namespace: o.GetNamespace(), name: o.GetName(), uid: o.GetUID()}

	// A restore brings objects back with their UIDs, and a dependent's watch may be ahead of its owner's.
	for _, ref := range o.GetOwnerReferences() {
		if !c.graph.isDependent(id.uid, ref.UID) {
			c.absent.Remove(ownerIn(id.namespace, ref))
		}
	}

	c.enqueue(c.graph.observe(object{identity: id, owners: o.GetOwnerReferences(), phase: phaseOf(o)}))
	if kindSources[k.resource.GroupResource()] {
		c.kindsChanged()
	}
}

func (c *garbageCollector) deleted(uid types.UID) { c.forget(uid, true) }

// forget removes an object from the graph. Unless its deletion is certain, the API server has to confirm it before any
// dependent is deleted.
func (c *garbageCollector) forget(uid types.UID, certain bool) {
	v, known := c.graph.view(uid)
	if !known {
		return
	}
	look, wasOwner := c.graph.deleted(uid)
	if wasOwner && certain {
		c.absent.Add(v.object.identity, nil)
	}
	c.enqueue(look)
	if v.object.kind.Kind == "CustomResourceDefinition" || v.object.kind.Kind == "APIService" {
		c.kindsChanged()
	}
}

func (c *garbageCollector) replaced(k kind, uids map[types.UID]bool) {
	for _, uid := range c.graph.ofKind(k.kind.GroupKind()) {
		if !uids[uid] {
			c.forget(uid, false) // the list may be older than what the watch of another version has delivered
		}
	}
}

func (c *garbageCollector) enqueue(uids []types.UID) {
	for _, uid := range uids {
		c.loop.Add(string(uid))
	}
}

// collect runs one garbage collection step for an object.
func (c *garbageCollector) collect(ctx context.Context, uid types.UID) error {
	v, known := c.graph.view(uid)

	// An owner keeps its finalizer until the graph has the first objects of each kind, which may be its dependents.
	if v.object.phase == orphaning || v.object.phase == emptying {
		if err := c.wakeUsed(ctx); err != nil {
			return err
		}
		if c.isWaking() {
			c.loop.AddAfter(string(uid), awaitList)
			return nil
		}
		v, known = c.graph.view(uid)
	}

	if !known {
		return nil
	}
	switch v.object.phase {
	case orphaning:
		return c.orphan(ctx, v)
	case emptying:
		look, done := awaitDependents(v.object, v.dependents)
		if done {
			return c.removeFinalizer(ctx, v.object.identity, metav1.FinalizerDeleteDependents)
		}
		c.enqueue(look)
		return nil
	case leaving:
		return nil
	}
	return c.evaluate(ctx, v)
}

// evaluate checks an object's owners, and deletes the object or updates its owner references accordingly.
func (c *garbageCollector) evaluate(ctx context.Context, v graphView) error {
	if !c.graph.isUnverified(v.object) {
		return nil // the owners were added to the graph after the object was queued
	}
	live, err := c.get(ctx, v.object.identity)
	if err != nil || live.UID != v.object.uid {
		return apierr.IgnoreNotFound(err) // the object is gone; the watch will remove it from the graph
	}
	if live.DeletionTimestamp != nil {
		return nil
	}
	owners, err := c.owners(ctx, v.object.identity, live.OwnerReferences)
	if errors.Is(err, errUnresolvable) {
		return nil
	}
	if err != nil {
		return err
	}
	if awaitsRestore(v.object.identity, live, owners) {
		return nil
	}
	verdict := judge(live.Finalizers, owners, v.dependents)
	if len(owners) == 1 && owners[0].state == orphaned {
		c.Recorder.Event(v.object.reference(), v1.EventTypeWarning, fidelity.Reason, fidelity.LateOrphan.Message("owner "+owners[0].ref.Name))
	}
	if len(verdict.drop) > 0 {
		return c.setOwners(ctx, v.object.identity, func(refs []metav1.OwnerReference) []metav1.OwnerReference { return without(refs, verdict.drop) })
	}
	if verdict.unblock {
		if err := c.setOwners(ctx, v.object.identity, unblocking); err != nil {
			return err
		}
		live.ResourceVersion = ""
	}
	if verdict.remove != nil {
		slog.Debug("Deleting an object whose owners are gone", "kind", v.object.kind.Kind, "namespace", v.object.namespace, "name", v.object.name)
		return c.remove(ctx, v.object.identity, live, *verdict.remove)
	}
	return nil
}

// awaitsRestore reports whether an interrupted restore has written a claim, but not yet its owner. The claim's data must
// outlast the hold of its namespace.
func awaitsRestore(id identity, live metav1.Object, owners []owner) bool {
	isClaim := id.kind.GroupKind() == schema.GroupKind{Kind: "PersistentVolumeClaim"}
	isAbsent := func(o owner) bool { return o.state == absent }
	return isClaim && live.GetAnnotations()[restoring.FromAnnotation] != "" && slices.ContainsFunc(owners, isAbsent)
}

// errUnresolvable is returned for a cluster-scoped object that refers to a namespaced owner.
var errUnresolvable = errors.New("a cluster-scoped object cannot have a namespaced owner")

func (c *garbageCollector) owners(ctx context.Context, dependent identity, refs []metav1.OwnerReference) ([]owner, error) {
	owners := make([]owner, 0, len(refs))
	for _, ref := range refs {
		state, err := c.stateOf(ctx, dependent, ref)
		if err != nil {
			return nil, err
		}
		owners = append(owners, owner{ref, state})
	}
	return owners, nil
}

// stateOf looks up the state of an owner in the graph, falling back to the API server.
func (c *garbageCollector) stateOf(ctx context.Context, dependent identity, ref metav1.OwnerReference) (ownerState, error) {
	if p, known := c.graph.ownerInGraph(ref, dependent.namespace); known {
		if p == emptying {
			return waiting, nil
		}
		// The owner counts as existing even if it is terminating. The dependent is requeued once the owner is gone.
		return exists, nil
	}
	c.reportNamespace(dependent, ref)
	if _, left := c.released.Get(ref.UID); left {
		return orphaned, nil
	}
	means := ownerIn(dependent.namespace, ref)
	cluster := means
	cluster.namespace = ""
	for _, id := range []identity{means, cluster} {
		if _, isAbsent := c.absent.Get(id); isAbsent {
			return absent, nil
		}
	}
	if err := c.checkVersion(means.kind); err != nil {
		return 0, err
	}

	// No watch reports the deletion of an owner that is gone again before its resource is first listed.
	recheck := unwatchedOwner
	if c.awaitsFirstList(means.kind.GroupKind()) {
		recheck = time.Second
	}
	live, err := c.get(ctx, means)
	switch {
	case apierrors.IsNotFound(err) || err == nil && live.UID != ref.UID:
		c.absent.Add(means, nil)
		return absent, nil
	case err != nil:
		return 0, err
	}
	c.loop.AddAfter(string(dependent.uid), recheck)
	if phaseOf(live) == emptying {
		return waiting, nil
	}
	return exists, nil
}

func ownerIn(namespace string, ref metav1.OwnerReference) identity {
	return identity{kind: schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind), namespace: namespace, name: ref.Name, uid: ref.UID}
}

// reportNamespace records a warning about an owner reference to another namespace.
func (c *garbageCollector) reportNamespace(dependent identity, ref metav1.OwnerReference) {
	o, known := c.graph.view(ref.UID)
	if !known || o.object.namespace == "" || o.object.namespace == dependent.namespace {
		return
	}
	c.Recorder.Eventf(dependent.reference(), v1.EventTypeWarning, "OwnerRefInvalidNamespace",
		"ownerRef [%s/%s, namespace: %s, name: %s, uid: %s] does not exist in namespace %q",
		ref.APIVersion, ref.Kind, dependent.namespace, ref.Name, ref.UID, dependent.namespace)
}

func (id identity) reference() *v1.ObjectReference {
	apiVersion, kind := id.kind.ToAPIVersionAndKind()
	return &v1.ObjectReference{Kind: kind, APIVersion: apiVersion, Namespace: id.namespace, Name: id.name, UID: id.uid}
}

// orphan removes the references to an owner from its dependents, and then removes the owner's orphan finalizer.
func (c *garbageCollector) orphan(ctx context.Context, v graphView) error {
	drop := []types.UID{v.object.uid}
	err := podcontrol.InParallel(v.dependents, func(d object) error {
		return c.setOwners(ctx, d.identity, func(refs []metav1.OwnerReference) []metav1.OwnerReference { return without(refs, drop) })
	})
	if err != nil {
		return fmt.Errorf("orphan the dependents of %s %s: %w", v.object.kind.Kind, v.object.name, err)
	}
	c.released.Add(v.object.uid, nil, releasedFor)
	return c.removeFinalizer(ctx, v.object.identity, metav1.FinalizerOrphanDependents)
}
