package registry

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/proa-project/proa/internal/kube/etcdrecord"
)

// maxTxnOps is etcd's default limit of operations in one transaction.
const maxTxnOps = 128

// Empty reports, for each directory below APIPrefix, whether it has no keys. The reads are linearizable, and bypass the
// watch caches.
func (b *Backend) Empty(ctx context.Context, directories []string) (empty []bool, err error) {
	for batch := range slices.Chunk(directories, maxTxnOps) {
		counts := make([]clientv3.Op, len(batch))
		for i, directory := range batch {
			counts[i] = clientv3.OpGet(etcdrecord.APIPrefix+directory+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		}
		result, err := b.client.Txn(ctx).Then(counts...).Commit()
		if err != nil {
			return nil, err
		}
		for _, r := range result.Responses {
			empty = append(empty, r.GetResponseRange().Count == 0)
		}
	}
	return empty, nil
}

// WhileEmpty returns when a directory below APIPrefix may have keys, which includes any failure, or when ctx is canceled.
// If it has none at first, WhileEmpty calls confirmed.
func (b *Backend) WhileEmpty(ctx context.Context, directory string, confirmed func()) {
	prefix := etcdrecord.APIPrefix + directory + "/"
	keys, err := b.client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil || keys.Count > 0 {
		return
	}
	confirmed()

	// A member that is cut off from its leader would otherwise keep the watch open, and never report the first key.
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	stream := streamWatcher{Watcher: b.client.Watcher, name: emptyStream}
	<-stream.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(keys.Header.Revision+1))
}
