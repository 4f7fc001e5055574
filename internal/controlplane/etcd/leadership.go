package etcd

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// leaderCheckInterval is how often followLeader polls for leader loss, for which etcd sends no notification.
const leaderCheckInterval = time.Second

// Connected returns a context that is cancelled once the member has had no leader for leaderTimeout. After a leader is
// elected, later calls return a new context.
func (s *Store) Connected() context.Context {
	if ctx := s.connected.Load(); ctx != nil {
		return *ctx
	}
	return context.Background()
}

// followLeader cancels and renews the context that Connected returns as the etcd leader comes and goes. When this
// member becomes the leader, it writes fenceKey, which aborts transactions submitted under the previous leader. It
// returns when ctx is cancelled.
func (s *Store) followLeader(ctx context.Context) {
	disconnect := s.connect()
	ticks := time.NewTicker(leaderCheckInterval)
	defer ticks.Stop()
	changed, lastLed, fenced := s.member.LeaderChangedNotify(), time.Now(), false
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			changed, fenced = s.member.LeaderChangedNotify(), false
		case <-ticks.C:
		}
		leader := s.member.Leader()
		if leader != 0 {
			lastLed = time.Now()
		}
		switch {
		case time.Since(lastLed) >= leaderTimeout:
			disconnect()
		case s.Connected().Err() != nil:
			disconnect = s.connect()
		}
		if !fenced && leader == s.member.MemberID() {
			fenced = s.writeFence(ctx) == nil // retried on the next tick if it fails
		}
	}
}

func (s *Store) connect() context.CancelFunc {
	ctx, cancel := context.WithCancel(context.Background())
	s.connected.Store(&ctx)
	return cancel
}

func (s *Store) writeFence(ctx context.Context) error {
	if len(s.member.Cluster().Members()) < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaderCheckInterval)
	defer cancel()
	_, err := s.member.Put(ctx, &etcdserverpb.PutRequest{Key: []byte(fenceKey)})
	return err
}
