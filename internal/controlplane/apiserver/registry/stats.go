package registry

import (
	"context"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/registry/generic"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3/metrics"
	"k8s.io/apiserver/pkg/storage/storagebackend"
	"k8s.io/apiserver/pkg/storage/storagebackend/factory"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// firstStatsDelay keeps the first measurement out of the server's startup.
	firstStatsDelay = 5 * time.Second
	// statsInterval is upstream's. A measurement that is three minutes old makes every list as expensive as possible.
	statsInterval = time.Minute
)

// measured returns a StorageDecorator whose storages report the number and size of their objects. The library's
// RESTOptions.CountMetricPollPeriod would measure during startup, and its goroutine outlives the storage.
func (b *Backend) measured(decorate generic.StorageDecorator) generic.StorageDecorator {
	return func(c *storagebackend.ConfigForResource, prefix string, key generic.CacheKeyFunc, parseKey storage.ReverseKeyFunc,
		newFunc, newList func() runtime.Object, attrs storage.AttrFunc, triggers storage.IndexerFuncs, indexers *cache.Indexers) (storage.Interface, factory.DestroyFunc, error) {
		s, destroy, err := decorate(c, prefix, key, parseKey, newFunc, newList, attrs, triggers, indexers)
		if err != nil {
			return nil, nil, err
		}
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() { b.reportStats(ctx, c.GroupResource, s) })
		return s, func() {
			cancel()
			wg.Wait()
			destroy()
		}, nil
	}
}

// reportStats periodically updates b.Stats and the resource's metrics, and deletes those when ctx is canceled.
// As upstream, objects count as large after a restart until one of them is written or listed from etcd.
func (b *Backend) reportStats(ctx context.Context, gr schema.GroupResource, s storage.Interface) {
	defer metrics.DeleteStoreStats(gr)
	for delay := firstStatsDelay; pace.Sleep(ctx, delay); delay = untilNextStats(time.Since(epoch)) {
		stats, err := s.Stats(ctx)
		if err == nil {
			b.Stats.Set(gr.String(), stats)
		}
		metrics.UpdateStoreStats(gr, stats, err)
	}
}

// untilNextStats makes all resources measure at the same time. Each measurement waits for a progress notification, which
// etcd sends to every watch cache, so measurements that share none cost the square of their number.
func untilNextStats(now time.Duration) time.Duration { return statsInterval - now%statsInterval }

// keysBelow returns a function that lists the keys of an uncached storage. A watch cache provides its own.
func (b *Backend) keysBelow(prefix string) storage.KeysFunc {
	return func(ctx context.Context) ([]string, error) {
		resp, err := b.client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return nil, err
		}
		keys := make([]string, len(resp.Kvs))
		for i, kv := range resp.Kvs {
			keys[i] = string(kv.Key)
		}
		return keys, nil
	}
}
