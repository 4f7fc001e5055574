package etcd

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// guardedKV is a KV that runs the check function before each Put or transaction, and rejects the request if the check
// fails. The function's boolean argument is true if the request contains a put. The limit field is etcd's size quota.
type guardedKV struct {
	clientv3.KV
	check func(ctx context.Context, puts bool) error
	limit int64
}

func (g guardedKV) Put(ctx context.Context, key, value string, opts ...clientv3.OpOption) (*clientv3.PutResponse, error) {
	if err := g.check(ctx, true); err != nil {
		return nil, err
	}
	done, err := g.KV.Put(ctx, key, value, opts...)
	return done, explainFull(err, g.limit)
}

func (g guardedKV) Txn(ctx context.Context) clientv3.Txn {
	return &hookedTxn{Txn: g.KV.Txn(ctx), commit: func(txn clientv3.Txn, puts bool) (*clientv3.TxnResponse, error) {
		if err := g.check(ctx, puts); err != nil {
			return nil, err
		}
		done, err := txn.Commit()
		return done, explainFull(err, g.limit)
	}}
}

// hookedTxn is a Txn whose Commit calls a hook. The hook receives the transaction and whether it contains a put.
type hookedTxn struct {
	clientv3.Txn
	commit func(txn clientv3.Txn, puts bool) (*clientv3.TxnResponse, error)
	puts   bool
}

func (t *hookedTxn) If(conditions ...clientv3.Cmp) clientv3.Txn {
	t.Txn = t.Txn.If(conditions...)
	return t
}

func (t *hookedTxn) Then(ops ...clientv3.Op) clientv3.Txn {
	t.note(ops)
	t.Txn = t.Txn.Then(ops...)
	return t
}

func (t *hookedTxn) Else(ops ...clientv3.Op) clientv3.Txn {
	t.note(ops)
	t.Txn = t.Txn.Else(ops...)
	return t
}

func (t *hookedTxn) note(ops []clientv3.Op) {
	for _, op := range ops {
		t.puts = t.puts || op.IsPut() || op.IsTxn()
	}
}

func (t *hookedTxn) Commit() (*clientv3.TxnResponse, error) { return t.commit(t.Txn, t.puts) }
