package registry

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
	etcdkubernetes "go.etcd.io/etcd/client/v3/kubernetes"
	"google.golang.org/grpc/metadata"
)

// Watches of one etcd client share one stream unless the metadata of their requests
// differ, and etcd answers a request for progress to every watch of the stream. The
// watch caches ask for progress and ignore what they did not ask for. A watch without
// a cache would hand it to its client as a bookmark: these watches have another stream.
//
// etcd doesn't answer before every watch of the stream has reached its first revision. The watch of a new cache does
// so when the next object is stored, and until then the other caches can't tell that they are up to date. The caches
// of custom resources, which are created at any time, have a stream each, and so have those that replace another.
const (
	cachedStream   = "cached"
	uncachedStream = "uncached"
)

// streamHeader is the metadata key by which requests of different streams differ. etcd ignores it.
const streamHeader = "proa-watch-stream"

// withWatchStream returns a client on the connection of c whose watches share a
// stream only with those of the same name.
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
