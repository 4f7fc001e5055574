package etcd

import (
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"go.etcd.io/etcd/server/v3/proxy/grpcproxy/adapter"
	"google.golang.org/grpc"
)

// newWatcher returns a replacement for v3client's watcher that queues requests instead of blocking. v3client exchanges
// requests and events without buffering, so it deadlocks when many watches are cancelled while events are pending, which
// blocks all of the API server's watches.
func newWatcher(client *clientv3.Client, member *etcdserver.EtcdServer) clientv3.Watcher {
	return namelessWatcher{clientv3.NewWatchFromWatchClient(watchClient{adapter.WatchServerToWatchClient(v3rpc.NewWatchServer(member))}, client)}
}

// namelessWatcher wraps each watch's context so that its String method returns "". This avoids a data race: etcd's
// watcher formats the context as a string, which reads context values that other goroutines may be modifying.
type namelessWatcher struct{ clientv3.Watcher }

type namelessContext struct{ context.Context }

func (namelessContext) String() string { return "" }

func (w namelessWatcher) Watch(ctx context.Context, key string, opts ...clientv3.OpOption) clientv3.WatchChan {
	return w.Watcher.Watch(namelessContext{ctx}, key, opts...)
}

type watchClient struct{ pb.WatchClient }

func (c watchClient) Watch(ctx context.Context, opts ...grpc.CallOption) (pb.Watch_WatchClient, error) {
	stream, err := c.WatchClient.Watch(ctx, opts...)
	return &watchStream{Watch_WatchClient: stream}, err
}

// watchStream queues the client's requests.
type watchStream struct {
	pb.Watch_WatchClient

	mu      sync.Mutex
	queue   []*pb.WatchRequest
	sending bool // whether the sendQueue goroutine is running; stays true after a send error, to prevent a restart
}

// Send queues a request without blocking. The client learns from Recv that the stream has ended.
func (s *watchStream) Send(r *pb.WatchRequest) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = append(s.queue, r)
	if !s.sending {
		s.sending = true
		go s.sendQueue()
	}
	return nil
}

func (s *watchStream) sendQueue() {
	for {
		s.mu.Lock()
		if len(s.queue) == 0 {
			s.sending = false
			s.mu.Unlock()
			return
		}
		next := s.queue[0]
		s.queue = s.queue[1:]
		s.mu.Unlock()
		if s.Watch_WatchClient.Send(next) != nil {
			return
		}
	}
}
