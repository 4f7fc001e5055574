package etcd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"golang.org/x/sys/unix"
)

// The file of a database never gets smaller by itself: what was deleted leaves free pages in it. etcd limits the size of
// the file, free pages included. It refuses all writes once it has reached the limit, until somebody makes the file smaller
// and ends the alarm. maintain does so.

const (
	maintenanceInterval = time.Minute
	commitsUntilFree    = 3
	// A file with more free than used pages is written anew when it has a part of the limit: a 32nd (256 MiB) at a start,
	// and half of it while the member runs, since requests wait meanwhile, about a second for 200 MB of data.
	shrunkAtStart, shrunkLater = 32, 2
	// A file of at least smallData is also written anew when its data are no more than that, and a quarter of it. This is
	// quick, and returns the memory that the history of a burst has taken: the file is mapped.
	smallData = 32 << 20
)

// errFull is the answer to writes while the state has reached its limit.
func errFull(limit int64) error {
	return &rejection{http.StatusInsufficientStorage, "InsufficientStorage",
		fmt.Sprintf("the cluster state has reached its quota of %d MiB: writes are rejected until objects are deleted, and for up to a minute afterwards", limit>>20)}
}

// explainFull replaces etcd's error for a state that has reached its limit.
func explainFull(err error, limit int64) error {
	if errors.Is(err, rpctypes.ErrNoSpace) {
		return errFull(limit)
	}
	return err
}

// Maintain keeps the embedded member's database below its size limit, as far as its data allow, until ctx ends.
func (s *Store) Maintain(ctx context.Context) {
	if s.member == nil {
		return
	}
	ticks := time.NewTicker(maintenanceInterval)
	defer ticks.Stop()
	for {
		if err := s.maintain(ctx); err != nil && ctx.Err() == nil {
			s.log.Warn("Failed to defragment the etcd database", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
		}
	}
}

func (s *Store) maintain(ctx context.Context) error {
	alarms := s.fullMembers()
	if len(alarms) == 0 {
		return s.shrink(s.limit / shrunkLater)
	}
	db := s.member.Backend()
	now, err := s.client.Get(ctx, "health")
	if err != nil {
		return err
	}
	// The API server does not compact any more: it would have to write down up to where.
	if _, err := s.client.Compact(ctx, now.Header.Revision, clientv3.WithCompactPhysical()); err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
		return fmt.Errorf("compact: %w", err)
	}
	// The pages of deleted data count as free some commits later, and a commit needs something to write: even a question
	// that all members are asked advances their log.
	for range commitsUntilFree {
		if _, err := s.client.AlarmList(ctx); err != nil {
			return err
		}
		db.ForceCommit()
	}
	if db.SizeInUse() > s.limit/10*9 {
		return errFull(s.limit)
	}
	if db.Size() > s.limit/10*9 {
		if err := defragment(db, s.dir); err != nil {
			return err
		}
	}
	for _, member := range alarms { // one that is still full gives the alarm again
		if _, err := s.client.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: member, Alarm: pb.AlarmType_NOSPACE}); err != nil {
			return err
		}
	}
	return nil
}

// fullMembers returns the members that have reached the limit, some of which may be down. While there are any, all members
// refuse writes.
func (s *Store) fullMembers() (ids []uint64) {
	for _, a := range s.member.Alarms() {
		if a.Alarm == pb.AlarmType_NOSPACE {
			ids = append(ids, a.MemberID)
		}
	}
	return ids
}

// shrink writes the file anew if worthShrinking. It does not while a Snapshot is open: all requests would wait for its reader.
func (s *Store) shrink(from int64) error {
	db := s.member.Backend()
	if !worthShrinking(db.Size(), db.SizeInUse(), from) || !s.snapshots.TryLock() {
		return nil
	}
	defer s.snapshots.Unlock()
	return defragment(db, s.dir)
}

// worthShrinking reports whether a file has enough free pages to be written anew. With much data, it must have the size from.
func worthShrinking(size, used, from int64) bool {
	return size >= from && used <= size/2 || size >= smallData && used <= min(smallData, size/4)
}

// defragment needs disk space for a copy of the data.
func defragment(db backend.Backend, dir string) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return err
	}
	if free, need := int64(disk.Bavail)*disk.Bsize, db.SizeInUse()+minFree; free < need {
		return fmt.Errorf("that needs %d MiB of free disk space in %s, which has %d", need>>20, dir, free>>20)
	}
	return db.Defrag()
}
