package etcd

import (
	"context"
	"net/http"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// leaderTimeout is how long a write waits for a leader. With a quorum, an election takes less than 2 s.
const leaderTimeout = 3 * time.Second

// leadership reports a member's view of the current etcd leader.
type leadership interface {
	Leader() types.ID                     // 0 if there is none
	LeaderChangedNotify() <-chan struct{} // closed when the leader changes
}

// requireLeader returns an API error if there is no leader within leaderTimeout. Without this check, a write would time
// out in etcd, and might still be applied later.
func requireLeader(ctx context.Context, member leadership) error {
	changed := member.LeaderChangedNotify()
	if member.Leader() != 0 {
		return nil
	}
	timeout := time.NewTimer(leaderTimeout)
	defer timeout.Stop()
	select {
	case <-changed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-timeout.C:
		return &rejection{http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable,
			"this server cannot reach a quorum of the cluster's servers: it rejects writes until it can; the other servers may still be available"}
	}
}
