package judge

import (
	"context"
	"maps"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// memoryEtcd is as much of etcd as a schedule uses. The real one cannot run on the clock of package synctest.
type memoryEtcd struct {
	pb.KVClient

	mu       sync.Mutex
	revision int64
	values   map[string]*mvccpb.KeyValue
}

func newEtcd() clientv3.KV {
	return clientv3.NewKVFromKVClient(&memoryEtcd{values: map[string]*mvccpb.KeyValue{}}, nil)
}

func (e *memoryEtcd) Range(ctx context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	response := &pb.RangeResponse{}
	for _, key := range slices.Sorted(maps.Keys(e.values)) {
		if key == string(r.Key) || key > string(r.Key) && key < string(r.RangeEnd) {
			response.Kvs = append(response.Kvs, e.values[key])
		}
	}
	return response, ctx.Err()
}

// Txn compares only revisions. It ignores ctx, because a former leader may not know yet that it has been replaced.
func (e *memoryEtcd) Txn(_ context.Context, r *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, c := range r.Compare {
		var revision int64
		if value := e.values[string(c.Key)]; value != nil {
			revision = value.ModRevision
		}
		if revision != c.GetModRevision() {
			return &pb.TxnResponse{}, nil
		}
	}

	e.revision++
	for _, op := range r.Success {
		if put := op.GetRequestPut(); put != nil {
			e.values[string(put.Key)] = &mvccpb.KeyValue{Key: put.Key, Value: put.Value, ModRevision: e.revision}
		} else {
			delete(e.values, string(op.GetRequestDeleteRange().Key))
		}
	}
	return &pb.TxnResponse{Succeeded: true, Header: &pb.ResponseHeader{Revision: e.revision}}, nil
}
