package registry

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	etcdkubernetes "go.etcd.io/etcd/client/v3/kubernetes"
	"google.golang.org/grpc/metadata"
)

// These are the names of the gRPC streams for etcd watches. Watches of one client share a stream unless their request
// metadata differs, and etcd answers a progress request on every watch of the stream. Uncached watches use a separate
// stream, because they would otherwise send their clients a bookmark whenever a watch cache requests progress.
//
// Caches that are created later (for custom resources, or as replacements) each get their own stream. etcd ignores
// progress requests until every watch on the stream has reached its start revision, which a new watch does only at the
// next write. On a shared stream, the other caches could not confirm until then that they are current.
const (
	cachedStream   = "cached"
	uncachedStream = "uncached"
)

// streamHeader is the gRPC metadata key that forces watches onto separate streams. The etcd server ignores it.
const streamHeader = "proa-watch-stream"

// withWatchStream returns a client that reuses c's connection but runs its watches on the named gRPC stream.
func withWatchStream(c *clientv3.Client, name string) *etcdkubernetes.Client {
	own := clientv3.NewCtxClient(c.Ctx())
	own.KV, own.Lease, own.Watcher = c.KV, c.Lease, streamWatcher{c.Watcher, name}
	k := &etcdkubernetes.Client{Client: own}
	k.Kubernetes = k
	return k
}

type streamWatcher struct {
	clientv3.Watcher
	name string
}

func (w streamWatcher) Watch(ctx context.Context, key string, opts ...clientv3.OpOption) clientv3.WatchChan {
	return w.Watcher.Watch(w.inStream(ctx), key, opts...)
}

func (w streamWatcher) RequestProgress(ctx context.Context) error {
	return w.Watcher.RequestProgress(w.inStream(ctx))
}

func (w streamWatcher) inStream(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, streamHeader, w.name)
}
