package etcd

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"
)

// Store is an open etcd: the embedded member, or an external cluster.
type Store struct {
	client *clientv3.Client
	member *etcdserver.EtcdServer // nil for an external cluster
	dir    string                 // data directory of the embedded member
	limit  int64                  // database size limit of the embedded member
	log    *slog.Logger
	peers  *Peers       // nil unless other members may connect
	stop   func()       // stops servePeers; nil unless other servers may connect
	space  func() error // checks the free disk space; nil for an external cluster
	close  func() error
	once   sync.Once
	err    error

	running context.Context // cancelled, with the cause, when the embedded member has stopped; nil for an external one
	end     context.CancelCauseFunc
	stuck   atomic.Bool // raft's goroutine is blocked, so the member cannot be stopped

	witness     *witness
	incarnation int64
	joiner      *joiner // nil unless Join has started the member
	streams     streams
	solitary    atomic.Bool  // the member listens for peers, but none has ever joined
	peerPort    atomic.Int32 // 0 unless other servers may connect
	// connected is cancelled when the member has had no leader for leaderTimeout. It is nil if peers are not accepted.
	connected atomic.Pointer[context.Context]

	snapshots sync.RWMutex // held for reading by each open Snapshot
}

// Start opens the store and returns once it serves requests. ctx bounds the start only.
func Start(ctx context.Context, c Config) (*Store, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if len(c.Endpoints) != 0 {
		return startExternal(ctx, c)
	}
	s, err := startEmbedded(ctx, c)
	if err != nil {
		c.Peers.closeListener()
	}
	return s, err
}

// Client returns the client that all components share. Close closes it; callers must not.
func (s *Store) Client() *clientv3.Client { return s.client }

// Done returns a channel that is closed when the embedded member has stopped, whether by
// Close or by a failure. It is nil for an external cluster.
func (s *Store) Done() <-chan struct{} {
	if s.running == nil {
		return nil
	}
	return s.running.Done()
}

// Err returns ErrOutdated or ErrRemoved once Done is closed. Its result is meaningless after Close.
func (s *Store) Err() error { return context.Cause(s.running) }

// Health returns nil when the store serves a linearizable read.
func (s *Store) Health(ctx context.Context) error {
	if _, err := s.client.Get(ctx, "health"); err != nil {
		return fmt.Errorf("etcd: %w", err)
	}
	return nil
}

// CheckSpace returns a user-facing error if embedded etcd is rejecting writes because the disk is full.
func (s *Store) CheckSpace() error {
	if s.space == nil {
		return nil
	}
	return s.space()
}

// Close closes the client and stops the embedded member. Further calls return the same
// result.
func (s *Store) Close() error {
	s.once.Do(func() { s.err = s.close() })
	return s.err
}
