package etcd

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// slowKV responds to transactions and reads after a delay each.
type slowKV struct {
	clientv3.KV
	write, read time.Duration
}

func (s slowKV) Get(context.Context, string, ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	time.Sleep(s.read)
	return &clientv3.GetResponse{}, nil
}

func (s slowKV) Txn(ctx context.Context) clientv3.Txn {
	return &hookedTxn{commit: func(clientv3.Txn, bool) (*clientv3.TxnResponse, error) {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(s.write):
			return &clientv3.TxnResponse{}, nil
		}
	}}
}

func TestWritesDuringAChangeOfTheLeader(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		kv              slowKV
		election, lasts time.Duration
		lost            bool
	}{
		"a slow write":                 {slowKV{write: 5 * time.Second}, never, 5 * time.Second, false},
		"the new leader has the write": {slowKV{write: 3 * time.Second, read: 2 * time.Second}, time.Second, 3 * time.Second, false},
		"the write is lost":            {slowKV{write: never}, time.Second, time.Second + resultDelay, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			member := &fakeMember{changed: make(chan struct{})}
			defer time.AfterFunc(c.election, func() { close(member.changed) }).Stop()
			began := time.Now()
			_, err := lostWritesKV{c.kv, member}.Txn(t.Context()).Commit()
			if _, again := apierrors.SuggestsClientDelay(err); again != c.lost || (err != nil) != c.lost || time.Since(began) != c.lasts {
				t.Errorf("%s: after %v: %v", name, time.Since(began), err)
			}
		})
	}
}
