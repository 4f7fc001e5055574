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
	// slowWrite is how long a write runs before it starts watching for a leader change. Watching earlier is pointless,
	// because an election takes at least this long.
	slowWrite = 500 * time.Millisecond
	// resultDelay is how long to wait for a pending write's result once this member has caught up with a new leader.
	// After that, the write is considered lost.
	resultDelay = 100 * time.Millisecond
)

// errLeaderLost is returned for a write that was interrupted by an etcd leader change. It sets Retry-After, so kubectl
// and client-go retry automatically. The write may already have been applied. If it was not, fencedKV ensures that it
// is not applied later.
var errLeaderLost = &apierrors.StatusError{ErrStatus: metav1.Status{
	Status: metav1.StatusFailure, Code: http.StatusGatewayTimeout, Reason: metav1.StatusReasonTimeout,
	Message: "the etcd leader was lost during this write: try again",
	Details: &metav1.StatusDetails{RetryAfterSeconds: 1},
}}

// lostWritesKV makes transactions that were lost in a leader change fail promptly, instead of after etcd's 7 s timeout.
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

// awaitLoss waits for a leader change, and reports whether the pending write was lost in it. ctx must be cancelled when
// the write returns.
func (l lostWritesKV) awaitLoss(ctx context.Context, changed <-chan struct{}) bool {
	select {
	case <-ctx.Done():
		return false
	case <-changed:
	}
	// Wait, by means of a linearizable read, until this member has applied every entry that the new leader inherited. A
	// write that is still pending after that was lost.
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
