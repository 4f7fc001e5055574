package etcd

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"

	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/wal"
)

// ErrExternal says that an operation needs the embedded member.
var ErrExternal = errors.New("the state is in an external etcd cluster")

// Snapshot is a consistent copy of the database: a bbolt file followed by its SHA-256, the
// format of `etcdctl snapshot save`.
type Snapshot struct {
	db      backend.Snapshot
	release func()
}

// Snapshot opens a snapshot of the embedded member's database. The caller closes it.
func (s *Store) Snapshot() (*Snapshot, error) {
	if s.member == nil {
		return nil, ErrExternal
	}
	s.snapshots.RLock()
	return &Snapshot{s.member.Backend().Snapshot(), sync.OnceFunc(s.snapshots.RUnlock)}, nil
}

// Size returns the number of bytes that WriteTo writes.
func (s *Snapshot) Size() int64 { return s.db.Size() + sha256.Size }

// WriteTo writes the snapshot to w.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	hash := sha256.New()
	n, err := s.db.WriteTo(io.MultiWriter(w, hash))
	if err != nil {
		return n, fmt.Errorf("etcd snapshot: %w", err)
	}
	m, err := w.Write(hash.Sum(nil))
	return n + int64(m), err
}

// Close ends the snapshot.
func (s *Snapshot) Close() error {
	defer s.release()
	return s.db.Close()
}

// revisionBump is how far the revisions of a restored state begin after those of the
// snapshot. Clients that have seen later revisions than the snapshot's must not meet the
// same ones again with other content. It is the value that etcd's documentation recommends
// for Kubernetes.
const revisionBump = 1_000_000_000

// State describes a database.
type State struct {
	Keys     int
	Revision int64
}

// Restore creates the data directory dir of an embedded member from the snapshot in file,
// whose checksum it verifies.
func Restore(file, dir string, log *slog.Logger) (State, error) {
	wal.SegmentSizeBytes = walSegmentBytes
	manager := snapshot.NewV3(newZapLogger(log))
	err := manager.Restore(snapshot.RestoreConfig{
		SnapshotPath: file, OutputDataDir: dir, Name: memberName, PeerURLs: []string{memberURL},
		InitialCluster: memberName + "=" + memberURL,
		// Another token makes another cluster: servers that still have the old state are refused.
		InitialClusterToken: clusterToken + "-" + rand.Text(),
		RevisionBump:        revisionBump, MarkCompacted: true,
	})
	if err != nil {
		return State{}, fmt.Errorf("restore etcd from %s: %w", file, err)
	}
	status, err := manager.Status(databaseFile(dir))
	if err != nil {
		return State{}, fmt.Errorf("check the restored etcd: %w", err)
	}
	return State{Keys: status.TotalKey, Revision: status.Revision}, nil
}
