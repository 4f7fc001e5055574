package etcd

import (
	"context"
	"errors"
	"net/http"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// slowWrite is the age from which a write watches for another leader. No election is over before.
	slowWrite = 500 * time.Millisecond
	// resultDelay is how long a write that the member has applied may take to return.
	resultDelay = 100 * time.Millisecond
)

// errLeaderLost has the delay by which clients of the API know that they should try again. kubectl and client-go do so
// by themselves. Like any timeout it does not promise that the write has had no effect; fencedKV keeps it from having one later.
var errLeaderLost = &apierrors.StatusError{ErrStatus: metav1.Status{
	Status: metav1.StatusFailure, Code: http.StatusGatewayTimeout, Reason: metav1.StatusReasonTimeout,
	Message: "the server that led the cluster's state was lost during this write: try again",
	Details: &metav1.StatusDetails{RetryAfterSeconds: 1},
}}

// lostWritesKV ends the transactions that a lost leader has taken with it. etcd would let them wait for 7 s.
type lostWritesKV struct {
	clientv3.KV
	member leadership
}

func (l lostWritesKV) Txn(ctx context.Context) clientv3.Txn {
	ctx, cancel := context.WithCancelCause(ctx)
	return &hookedTxn{Txn: l.KV.Txn(ctx), commit: func(txn clientv3.Txn, _ bool) (*clientv3.TxnResponse, error) {
		defer cancel(nil)
		changed := l.member.LeaderChangedNotify()
		slow := time.AfterFunc(slowWrite, func() {
			if l.awaitLoss(ctx, changed) {
				cancel(errLeaderLost)
			}
		})
		defer slow.Stop()
		done, err := txn.Commit()
		if err != nil && errors.Is(context.Cause(ctx), errLeaderLost) {
			return nil, errLeaderLost
		}
		return done, err
	}}
}

// awaitLoss reports whether there is a new leader without the write, whose end is that of ctx.
func (l lostWritesKV) awaitLoss(ctx context.Context, changed <-chan struct{}) bool {
	select {
	case <-ctx.Done():
		return false
	case <-changed:
	}
	// A linearizable read returns when this member has applied all that the new leader has of the last one's log.
	if _, err := l.Get(ctx, "health"); err != nil {
		return false
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(resultDelay):
		return true
	}
}
