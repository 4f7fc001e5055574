package registry

import (
	"context"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	etcdkubernetes "go.etcd.io/etcd/client/v3/kubernetes"
	"google.golang.org/grpc/metadata"
)

// These constants name the gRPC streams for etcd watches. Cached and uncached watches use separate streams, because
// etcd sends a requested progress notification to every watch on a stream. On a shared stream, each progress request
// from a watch cache would send a needless bookmark to the clients of uncached watches.
//
// A watch cache created after startup gets a dedicated stream, so that it cannot stall the other caches. Caches rely on
// etcd progress requests to confirm that they are current. After a new watch joins a stream, etcd ignores that stream's
// progress requests until the next write.
const (
	cachedStream   = "cached"
	uncachedStream = "uncached"
	emptyStream    = "empty" // see WhileEmpty
)

// streamHeader is the gRPC metadata key that holds a watch's stream name. The etcd client opens a separate stream for
// each distinct set of metadata. The etcd server ignores the key.
const streamHeader = "proa-watch-stream"

// withWatchStream returns a client that reuses c's connection but runs its watches on the named gRPC stream.
func withWatchStream(c *clientv3.Client, name string, progress *progressLimiter) *etcdkubernetes.Client {
	own := clientv3.NewCtxClient(c.Ctx())
	own.KV, own.Lease, own.Watcher = c.KV, c.Lease, streamWatcher{c.Watcher, name, progress}
	k := &etcdkubernetes.Client{Client: own}
	k.Kubernetes = k
	return k
}

type streamWatcher struct {
	clientv3.Watcher
	name     string
	progress *progressLimiter // nil if the stream has only one watch cache
}

func (w streamWatcher) Watch(ctx context.Context, key string, opts ...clientv3.OpOption) clientv3.WatchChan {
	return w.Watcher.Watch(w.inStream(ctx), key, opts...)
}

func (w streamWatcher) RequestProgress(ctx context.Context) error {
	if w.progress != nil && !w.progress.await() {
		return nil
	}
	return w.Watcher.RequestProgress(w.inStream(ctx))
}

func (w streamWatcher) inStream(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, streamHeader, w.name)
}

// progressGap is the least time between two progress requests on the shared stream.
const progressGap = 5 * time.Millisecond

// progressLimiter merges the progress requests of the watch caches that share a stream. Each request notifies all of them,
// so those that wait together would otherwise cost the square of their number.
type progressLimiter struct {
	mu      sync.Mutex
	last    time.Time
	delayed bool // a request waits for the gap to end
}

// await waits until the caller may send its request. It returns false if another caller is about to send one.
func (p *progressLimiter) await() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.delayed {
		return false
	}

	if wait := progressGap - time.Since(p.last); wait > 0 {
		p.delayed = true
		p.mu.Unlock()
		time.Sleep(wait)
		p.mu.Lock()
		p.delayed = false
	}
	p.last = time.Now()
	return true
}
