package registry

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	etcdkubernetes "go.etcd.io/etcd/client/v3/kubernetes"
	"google.golang.org/grpc/metadata"
)

// Watches of one etcd client share a gRPC stream unless their request metadata differs, and etcd sends the response to
// a progress request to every watch on the stream. The watch caches request progress and ignore unsolicited responses,
// but an uncached watch would forward them to its client as bookmarks, so uncached watches use a separate stream.
//
// etcd does not respond to a progress request until every watch on the stream has reached its start revision. A new
// cache's watch only reaches that revision with the next write, and until then the other caches cannot confirm that
// they are current. Caches that are created at arbitrary times (for custom resources, or as replacements) therefore
// each get their own stream.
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
