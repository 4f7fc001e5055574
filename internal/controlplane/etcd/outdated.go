package etcd

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/protobuf/proto"

	"github.com/proa-project/proa/internal/sys/atomicfile"
)

const (
	outdatedFile = "outdated" // marker file in the member directory; contains the reason
	rolledBack   = "it was rolled back to an older copy"
)

var (
	// ErrOutdated means that the member's state is stale, and must be replaced before the member rejoins its cluster.
	ErrOutdated = errors.New("this server's etcd state is outdated")
	// ErrStuck is returned together with ErrOutdated if the member cannot be stopped. Its data directory then stays in
	// use until the process exits.
	ErrStuck = errors.New("etcd has halted")
)

// Outdate marks the etcd data in dir as outdated, and returns ErrOutdated with the reason. Later starts fail unless
// ForceNewCluster is set.
func Outdate(dir, reason string) error {
	_ = markOutdated(dir, reason) // best effort: if the write fails, the condition is detected again
	return outdatedBy(reason)
}

// MarkOutdated marks the embedded member's data as stale, so that later starts fail with ErrOutdated. It returns nil
// once the mark is on disk.
func (s *Store) MarkOutdated(reason string) error { return markOutdated(s.dir, reason) }

func markOutdated(dir, reason string) error {
	return atomicfile.Write(filepath.Join(memberDir(dir), outdatedFile), []byte(reason), 0o600)
}

func outdatedBy(reason string) error { return fmt.Errorf("%w: %s", ErrOutdated, reason) }

// logPosition identifies a member's write-ahead log, and its last index.
type logPosition struct{ cluster, member, last uint64 }

func readLogPosition(dir string) (logPosition, error) {
	dir = filepath.Join(memberDir(dir), "wal")
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil || len(snapshots) == 0 {
		return logPosition{}, errors.Join(err, ErrNoState)
	}
	snapshot := snapshots[len(snapshots)-1]
	log, err := wal.OpenForRead(zap.NewNop(), dir, snapshot)
	if err != nil {
		return logPosition{}, err
	}
	defer log.Close()
	data, _, entries, err := log.ReadAll()
	if err != nil {
		return logPosition{}, err
	}
	var ids etcdserverpb.Metadata
	if err := proto.Unmarshal(data, &ids); err != nil {
		return logPosition{}, err
	}
	position := logPosition{ids.GetClusterID(), ids.GetNodeID(), snapshot.GetIndex()}
	if len(entries) > 0 {
		position.last = entries[len(entries)-1].GetIndex()
	}
	return position, nil
}

// lostLogHook is a zap hook that intercepts raft's panic about missing log entries. Raft panics that way if the data
// directory was rolled back and the peers' rollback check missed it because the copy was very recent. Raft cannot
// continue, so the hook runs its callback and then blocks raft's goroutine forever.
type lostLogHook func()

var _ zapcore.CheckWriteHook = lostLogHook(nil)

func (h lostLogHook) OnWrite(entry *zapcore.CheckedEntry, _ []zapcore.Field) {
	if !strings.HasPrefix(entry.Message, "tocommit(") {
		panic(entry.Message)
	}
	h()
	select {}
}

// Halt marks the embedded member's state as outdated, and stops the member.
func (s *Store) Halt(reason string) {
	s.end(s.witness.outdate(reason))
	if member := s.witness.member.Load(); member != nil && !s.stuck.Load() {
		member.HardStop()
	}
}

// haltStuck marks the member's data as outdated and reports ErrStuck. Unlike Halt, it does not stop the member, whose
// raft goroutine is blocked.
func (s *Store) haltStuck() {
	s.stuck.Store(true)
	s.end(fmt.Errorf("%w: %w", ErrStuck, Outdate(s.dir, rolledBack)))
}
