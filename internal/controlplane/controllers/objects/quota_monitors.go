package objects

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/kubeclient"
)

// firstList is how long after the start of a watch a reconciliation waits for its initial list.
const firstList = 2 * time.Second

// quotaMonitors counts objects. Resources without a shared informer, such as Secrets and custom resources, are watched only
// once a quota limits them.
type quotaMonitors struct {
	QuotaConfig
	changed func(r schema.GroupResource, old, current any) // called for creations and deletions
	lost    func(r schema.GroupResource)                   // called when a watched version is no longer served

	mu      sync.Mutex
	watches map[schema.GroupResource]*monitor
	running sync.WaitGroup
}

type monitor struct {
	version schema.GroupVersionResource
	objects cache.SharedIndexInformer
	started time.Time
	stop    context.CancelFunc
}

func newQuotaMonitors(
	config QuotaConfig, changed func(r schema.GroupResource, old, current any), lost func(schema.GroupResource),
) *quotaMonitors {
	return &quotaMonitors{QuotaConfig: config, changed: changed, lost: lost, watches: map[schema.GroupResource]*monitor{}}
}

// count returns the number of objects of a resource in a namespace. It is not known if the resource is not served or
// cannot be listed. A watch that count starts lasts at most as long as ctx.
func (m *quotaMonitors) count(ctx context.Context, namespace string, r schema.GroupResource) (n int, known bool) {
	w := m.synced(ctx, r)
	if w == nil {
		return 0, false
	}
	keys, err := w.objects.GetIndexer().IndexKeys(cache.NamespaceIndex, namespace)
	return len(keys), err == nil
}

// isCurrent reports whether the cache has every object of a resource that the API server has in a namespace.
func (m *quotaMonitors) isCurrent(ctx context.Context, namespace string, r schema.GroupResource) (bool, error) {
	w := m.synced(ctx, r)
	if w == nil {
		return true, nil // usage keeps the entries that it cannot count
	}
	stored, err := m.Metadata.Resource(w.version).Namespace(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return false, err
	}
	for _, o := range stored.Items {
		if cached, exists, err := w.objects.GetStore().Get(&o); !exists || cached.(metav1.Object).GetUID() != o.UID {
			return false, err
		}
	}
	return true, nil
}

// synced returns the watch of a resource, or nil if there is none or it has no initial list yet.
func (m *quotaMonitors) synced(ctx context.Context, r schema.GroupResource) *monitor {
	for _, watched := range m.Watched {
		if watched.GroupResource() != r {
			continue
		}
		if objects := m.Shared(watched); objects != nil {
			return &monitor{version: watched, objects: objects}
		}
		return nil
	}
	w, err := m.ensure(ctx, r)
	if err != nil && ctx.Err() == nil {
		slog.Warn("Cannot watch a resource that a quota limits", "resource", r, "err", err)
	}
	if w == nil {
		return nil
	}
	wait, cancel := context.WithDeadline(ctx, w.started.Add(firstList))
	defer cancel()
	if !w.objects.HasSynced() && !cache.WaitFor(wait, "", w.objects.HasSyncedChecker()) {
		return nil
	}
	return w
}

// ensure returns the watch of a resource, or nil if quotas do not apply to the resource.
func (m *quotaMonitors) ensure(ctx context.Context, r schema.GroupResource) (*monitor, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if w := m.watches[r]; w != nil {
		return w, nil
	}
	if r == v1.Resource("events") || r.Group == "events.k8s.io" || ctx.Err() != nil {
		return nil, nil
	}
	version, namespaced, err := kubeclient.ServedVersion(m.Client.Discovery(), r)
	if err != nil || !namespaced {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	objects, err := m.newInformer(version, func() { m.forget(r) })
	if err != nil {
		stop()
		return nil, err
	}
	m.watches[r] = &monitor{version: version, objects: objects, started: time.Now(), stop: stop}
	m.running.Go(func() { objects.RunWithContext(ctx) })
	return m.watches[r], nil
}

// newInformer returns an informer that stores only names and UIDs. It calls gone if the version is no longer served.
func (m *quotaMonitors) newInformer(r schema.GroupVersionResource, gone func()) (cache.SharedIndexInformer, error) {
	client := m.Metadata.Resource(r)
	objects := cache.NewSharedIndexInformer(cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{
		ListWithContextFunc:  func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return client.List(ctx, o) },
		WatchFuncWithContext: client.Watch,
	}, m.Metadata), &metav1.PartialObjectMetadata{}, 0, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
	_, err := objects.AddEventHandler(contain.Handler("resourcequota", cache.ResourceEventHandlerFuncs{
		AddFunc: func(o any) { m.changed(r.GroupResource(), nil, o) },
		DeleteFunc: func(o any) {
			if tombstone, ok := o.(cache.DeletedFinalStateUnknown); ok {
				o = tombstone.Obj
			}
			m.changed(r.GroupResource(), o, nil)
		},
	}))
	return objects, errors.Join(err, objects.SetTransform(onlyName),
		objects.SetWatchErrorHandlerWithContext(func(ctx context.Context, reflector *cache.Reflector, err error) {
			if apierrors.IsNotFound(err) {
				gone()
				return
			}
			cache.DefaultWatchErrorHandler(ctx, reflector, err)
		}))
}

func onlyName(o any) (any, error) {
	if p, ok := o.(*metav1.PartialObjectMetadata); ok {
		return &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{
			Namespace: p.Namespace, Name: p.Name, UID: p.UID, ResourceVersion: p.ResourceVersion,
		}}, nil
	}
	return o, nil
}

// retain stops the watches of all resources that are no longer needed.
func (m *quotaMonitors) retain(needed func(schema.GroupResource) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for r, w := range m.watches {
		if !needed(r) {
			w.stop()
			delete(m.watches, r)
		}
	}
}

// forget drops the watch of a version that is no longer served, and reports the change, so that the affected quotas
// look for another version.
func (m *quotaMonitors) forget(r schema.GroupResource) {
	m.retain(func(other schema.GroupResource) bool { return other != r })
	m.lost(r)
}

// stopWith returns once ctx is canceled and all watches have stopped.
func (m *quotaMonitors) stopWith(ctx context.Context) {
	<-ctx.Done()
	m.retain(func(schema.GroupResource) bool { return false })
	m.running.Wait()
}
