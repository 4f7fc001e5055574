package registry

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/registry/generic"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/cacher"
	"k8s.io/apiserver/pkg/storage/etcd3"
	etcdfeature "k8s.io/apiserver/pkg/storage/feature"
	"k8s.io/apiserver/pkg/storage/storagebackend"
	"k8s.io/apiserver/pkg/storage/storagebackend/factory"
	"k8s.io/apiserver/pkg/storage/value"
	"k8s.io/apiserver/pkg/storage/value/encrypt/identity"
	"k8s.io/apiserver/pkg/util/flowcontrol/request"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/kube/etcdrecord"
)

const (
	compactInterval = 5 * time.Minute
	// eventsHistoryWindow is how much event history the watch cache keeps for resuming watches.
	eventsHistoryWindow = 75 * time.Second
)

// Backend creates the storage for all resources, which share one etcd client.
type Backend struct {
	client    *clientv3.Client
	compactor stoppableCompactor
	leases    etcd3.LeaseManagerConfig
	progress  progressLimiter // of cachedStream

	// Transformer returns the encryption-at-rest transformer of a resource. If nil, values are stored in plaintext.
	Transformer func(schema.GroupResource) value.Transformer
	// Stats has the number and size of each resource's objects, from which API Priority and Fairness estimates the cost of a list.
	Stats request.StorageObjectCountTracker
	// Connected returns a context that is canceled while etcd has no quorum. If nil, etcd is assumed to have one.
	Connected func() context.Context

	mu      sync.Mutex
	cachers []*cacher.Cacher

	unreadable chan *UnreadableError // holds the first error from decrypting a stored value
}

type stoppableCompactor interface {
	etcd3.Compactor
	Stop()
}

// NewBackend returns a Backend that uses the given etcd client. The caller must close the client after Stop.
func NewBackend(client *clientv3.Client) *Backend {
	announceFeatures(client)
	return &Backend{
		client:     client,
		compactor:  etcd3.NewCompactor(client, compactInterval, clock.RealClock{}, func() {}),
		leases:     etcd3.NewDefaultLeaseManagerConfig(),
		Stats:      request.NewStorageObjectCountTracker(),
		unreadable: make(chan *UnreadableError, 1),
	}
}

// Stop stops the etcd compactor. The storages must be destroyed first.
func (b *Backend) Stop() { b.compactor.Stop() }

// WaitReady blocks until every watch cache created since the last call is initialized. It returns an UnreadableError if
// one of them cannot be filled.
func (b *Backend) WaitReady(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case err := <-b.unreadable:
			cancel(err)
		case <-ctx.Done():
		}
	}()
	b.mu.Lock()
	all := b.cachers
	b.cachers = nil // drop the references, so that a cache can be garbage collected if it is replaced later
	b.mu.Unlock()
	for _, c := range all {
		if err := c.Wait(ctx); err != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// noteUnreadable records the first decryption failure, which WaitReady returns.
func (b *Backend) noteUnreadable(err *UnreadableError) {
	select {
	case b.unreadable <- err:
	default:
	}
}

func (b *Backend) hasQuorum() bool { return b.Connected == nil || b.Connected().Err() == nil }

// Healthy returns an error if etcd does not respond.
func (b *Backend) Healthy(ctx context.Context) error {
	_, err := b.client.Get(ctx, etcdrecord.APIPrefix+"/health")
	return err
}

// Options returns the storage options for resource gr, which is stored under APIPrefix/key. If cached is true, a watch
// cache serves reads and watches.
func (b *Backend) Options(gr schema.GroupResource, key string, codec runtime.Codec, encode runtime.GroupVersioner, cached bool) generic.RESTOptions {
	c := storagebackend.ConfigForResource{
		GroupResource: gr,
		Config: storagebackend.Config{
			Prefix:              etcdrecord.APIPrefix,
			Codec:               codec,
			EncodeVersioner:     encode,
			EventsHistoryWindow: eventsHistoryWindow,
			LeaseManagerConfig:  b.leases,
		},
	}
	if b.Transformer != nil {
		c.Transformer = b.Transformer(gr)
	}
	o := generic.RESTOptions{
		StorageConfig:           &c,
		Decorator:               b.measured(b.uncached),
		EnableGarbageCollection: true,
		DeleteCollectionWorkers: 4,
		ResourcePrefix:          key,
	}
	if cached {
		o.Decorator = b.measured(b.cached(cachedStream, b.addCacher))
	}
	return o
}

// CustomOptions returns the storage options of a custom resource under key. Its storage is created on first use.
func (b *Backend) CustomOptions(gr schema.GroupResource, key string) generic.RESTOptions {
	o := b.Options(gr, key, unstructured.UnstructuredJSONScheme, nil, false)
	o.Decorator = b.measured(b.cached(cachedStream+" "+gr.String(), fill))
	return o
}

var _ generic.StorageDecorator = (*Backend)(nil).uncached

func (b *Backend) uncached(c *storagebackend.ConfigForResource, prefix string, _ generic.CacheKeyFunc, parseKey storage.ReverseKeyFunc,
	newFunc, newList func() runtime.Object, _ storage.AttrFunc, _ storage.IndexerFuncs, _ *cache.Indexers) (storage.Interface, factory.DestroyFunc, error) {
	s, destroy, err := b.store(c, prefix, parseKey, newFunc, newList, uncachedStream)
	if err == nil && c.GroupResource.Resource != "events" { // too many to track; as upstream, they count as large
		err = s.EnableResourceSizeEstimation(b.keysBelow(c.Prefix + prefix + "/"))
	}
	return withBookmarks{s}, destroy, err
}

// store returns an uncached etcd storage whose watches use the gRPC stream named watchStream.
func (b *Backend) store(
	c *storagebackend.ConfigForResource, prefix string, parseKey storage.ReverseKeyFunc,
	newFunc, newList func() runtime.Object, watchStream string,
) (storage.Interface, factory.DestroyFunc, error) {
	transformer := c.Transformer
	if transformer == nil {
		transformer = identity.NewEncryptCheckTransformer()
	}
	versioner := storage.APIObjectVersioner{}
	var progress *progressLimiter
	if watchStream == cachedStream {
		progress = &b.progress
	}
	s, err := etcd3.New(withWatchStream(b.client, watchStream, progress), b.compactor, nestingCodec{c.Codec}, newFunc, newList, parseKey,
		c.Prefix, prefix, c.GroupResource,
		watchedTransformer{transformer, b.noteUnreadable}, c.LeaseManagerConfig, etcd3.NewDefaultDecoder(c.Codec, versioner), versioner)
	if err != nil {
		return nil, nil, err
	}
	return s, sync.OnceFunc(s.Close), nil
}

// cached returns a StorageDecorator that adds a watch cache, and passes the new cache to the created callback. The
// watchStream argument names the gRPC stream on which the cache watches etcd.
func (b *Backend) cached(watchStream string, created func(*cacher.Cacher)) generic.StorageDecorator {
	return func(c *storagebackend.ConfigForResource, prefix string, key generic.CacheKeyFunc, parseKey storage.ReverseKeyFunc,
		newFunc, newList func() runtime.Object, attrs storage.AttrFunc, triggers storage.IndexerFuncs, indexers *cache.Indexers) (storage.Interface, factory.DestroyFunc, error) {
		config := cacher.Config{
			Versioner:           storage.APIObjectVersioner{},
			GroupResource:       c.GroupResource,
			EventsHistoryWindow: c.EventsHistoryWindow,
			ResourcePrefix:      prefix,
			KeyFunc:             key,
			NewFunc:             newFunc,
			NewListFunc:         newList,
			GetAttrsFunc:        attrs,
			IndexerFuncs:        triggers,
			Indexers:            indexers,
			Codec:               c.Codec,
			// A consistent read from the cache waits until etcd confirms that the cache is current, which takes longer than
			// reading one key. A cached object also does not show that its stored value has an outdated encryption key.
			DisableConsistentGetFromCache: true,
		}
		first, err := b.newWatchCache(c, config, parseKey, watchStream)
		if err != nil {
			return nil, nil, err
		}
		created(first.cacher)
		r := &renewedCache{create: func() (*watchCache, error) { return b.newWatchCache(c, config, parseKey, rand.Text()) }}
		r.current.Store(first)
		return r, r.start(), nil
	}
}

// newWatchCache starts a watch cache on top of a dedicated etcd storage.
func (b *Backend) newWatchCache(
	c *storagebackend.ConfigForResource, config cacher.Config, parseKey storage.ReverseKeyFunc, watchStream string,
) (*watchCache, error) {
	raw, destroy, err := b.store(c, config.ResourcePrefix, parseKey, config.NewFunc, config.NewListFunc, watchStream)
	if err != nil {
		return nil, err
	}
	w, key := &watchCache{clock: newResyncClock()}, config.KeyFunc
	config.Clock = w.clock
	config.Storage = sharingStorage{raw}
	// Count changes here, because the cache calls KeyFunc once for each object that it stores.
	config.KeyFunc = func(obj runtime.Object) (string, error) {
		w.changes.Add(1)
		w.clock.noteChange()
		return key(obj)
	}
	if w.cacher, err = cacher.NewCacherFromConfig(config); err != nil {
		destroy()
		return nil, err
	}
	delegator := cacher.NewCacheDelegator(w.cacher, raw)
	w.Interface, w.destroy = freshNamedLists{delegator, raw, b.hasQuorum}, func() {
		delegator.Stop()
		w.cacher.Stop()
		destroy()
	}
	if c.GroupResource == (schema.GroupResource{Resource: "pods"}) {
		w.Interface = uncachedDeletes{w.Interface, raw}
	}
	return w, nil
}

// uncachedDeletes reads an object from etcd to delete it. A graceful deletion has just updated the object, so an attempt
// with the cache's version would pass admission, be written to etcd's log, and fail.
type uncachedDeletes struct {
	storage.Interface
	raw storage.Interface
}

func (s uncachedDeletes) Delete(
	ctx context.Context, key string, out runtime.Object, p *storage.Preconditions, check storage.ValidateObjectFunc,
	_ runtime.Object, o storage.DeleteOptions,
) error {
	return s.raw.Delete(ctx, key, out, p, check, nil, o)
}

func (b *Backend) addCacher(c *cacher.Cacher) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cachers = append(b.cachers, c)
}

// fillTimeout bounds how long the first request for a custom resource waits for its watch cache.
const fillTimeout = 2 * time.Second

// fill waits up to fillTimeout for a custom resource's watch cache to initialize. Until then, lists fail with a retriable
// error. The wait matters when a CRD is deleted: the apiextensions server abandons the deletion if its list fails.
func fill(c *cacher.Cacher) {
	ctx, cancel := context.WithTimeout(context.Background(), fillTimeout)
	defer cancel()
	_ = c.Wait(ctx)
}

// announceFeatures makes k8s.io/apiserver detect whether etcd supports watch progress requests. The detection loops
// over the client's endpoints. The client of an embedded etcd has no endpoints, so it is given a dummy one.
func announceFeatures(c *clientv3.Client) {
	if len(c.Endpoints()) == 0 {
		etcdfeature.DefaultFeatureSupportChecker.CheckClient(c.Ctx(), embeddedEndpoint{c}, storage.RequestWatchProgress)
		return
	}
	etcdfeature.DefaultFeatureSupportChecker.CheckClient(c.Ctx(), c, storage.RequestWatchProgress)
}

type embeddedEndpoint struct{ *clientv3.Client }

func (embeddedEndpoint) Endpoints() []string { return []string{"embedded"} }
