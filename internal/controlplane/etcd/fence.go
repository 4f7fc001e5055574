package etcd

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// fenceKey is the etcd key that each new leader writes, so that fencedKV can detect leader changes.
const fenceKey = "proa.dev/leader-fence"

// fencedKV aborts transactions that were submitted under an earlier leader. A paused or partitioned member may forward
// such a transaction to the new leader long after its client has timed out, which could re-create a deleted object.
type fencedKV struct {
	clientv3.KV
	// revision returns the current etcd revision. A result of 0 disables fencing, so the transaction is sent unchanged.
	revision func() int64
}

func (f fencedKV) Txn(ctx context.Context) clientv3.Txn { return &fencedTxn{kv: f, ctx: ctx} }

type fencedTxn struct {
	kv              fencedKV
	ctx             context.Context
	conditions      []clientv3.Cmp
	then, otherwise []clientv3.Op
}

func (t *fencedTxn) If(conditions ...clientv3.Cmp) clientv3.Txn {
	t.conditions = conditions
	return t
}

func (t *fencedTxn) Then(ops ...clientv3.Op) clientv3.Txn {
	t.then = ops
	return t
}

func (t *fencedTxn) Else(ops ...clientv3.Op) clientv3.Txn {
	t.otherwise = ops
	return t
}

// Commit commits the transaction, and retries if a leader change aborted it. Retrying is safe: the abort exists only to
// stop writes whose caller has given up, and this caller is still waiting.
func (t *fencedTxn) Commit() (*clientv3.TxnResponse, error) {
	for {
		submitted := t.kv.revision()
		if submitted == 0 || slices.ContainsFunc(t.otherwise, func(op clientv3.Op) bool { return !op.IsGet() }) {
			return t.kv.KV.Txn(t.ctx).If(t.conditions...).Then(t.then...).Else(t.otherwise...).Commit()
		}
		done, voided, err := t.commitFenced(submitted)
		if !voided {
			return done, err
		}
	}
}

// commitFenced commits the transaction, unless a new leader has written fenceKey since the given revision.
func (t *fencedTxn) commitFenced(submitted int64) (done *clientv3.TxnResponse, voided bool, err error) {
	done, err = t.kv.KV.Txn(t.ctx).
		If(append(slices.Clip(t.conditions), clientv3.Compare(clientv3.ModRevision(fenceKey), "<", submitted+1))...).
		Then(t.then...).
		Else(append(slices.Clip(t.otherwise), clientv3.OpGet(fenceKey))...).
		Commit()
	if err != nil || done.Succeeded {
		return done, false, err
	}
	fence := done.Responses[len(t.otherwise)].GetResponseRange().Kvs
	done.Responses = done.Responses[:len(t.otherwise)]
	return done, len(fence) > 0 && fence[0].ModRevision > submitted, nil
}

// fenceRevision returns the embedded member's current revision. If the member accepts no peers, it returns 0, which
// disables fencedKV's check for leader changes.
func (s *Store) fenceRevision() int64 {
	if s.PeerPort() == 0 {
		return 0
	}
	return s.member.KV().Rev()
}
