package etcd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// An incarnation is a generation of a cluster's etcd history. Each restore or recovery begins a new incarnation,
// identified by its first revision. A new cluster is in incarnation 0. See docs/adr/0011-cluster-incarnations.md.
//
// The files below are in the member directory, so that they are replaced atomically with the state.
const (
	incarnationFile  = "incarnation"
	predecessorsFile = "predecessors"
	backupKeyFile    = "backup.key"
	supersededFile   = "superseded"
	joiningFile      = "joining" // exists until a new member has received the state
)

// ForcedRecovery is the text that `proa recover --force` writes to the recovery marker file. Without --force, the
// command writes the current incarnation (etcd restore generation) instead.
const ForcedRecovery = "forced"

// ErrSuperseded means that the cluster was restored or recovered without this member, whose data is therefore obsolete.
var ErrSuperseded = errors.New("the cluster was restored or recovered without this server")

func memberDir(dir string) string { return filepath.Join(dir, "member") }

// Incarnation returns the generation of the etcd history in dir. It is 0 for a new cluster, and increases with each
// restore or recovery.
func Incarnation(dir string) (int64, error) {
	path := filepath.Join(memberDir(dir), incarnationFile)
	data, err := os.ReadFile(path)
	if err != nil {
		return 0, fspath.IgnoreNotExist(err)
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%w: %s: %w", ErrCorrupt, path, err)
	}
	return n, nil
}

// Incarnation returns the generation of the embedded member's history, which increases with each restore or recovery.
// It is 0 for an external cluster.
func (s *Store) Incarnation() int64 { return s.incarnation }

func writeIncarnation(dir string, n int64) error {
	if err := os.MkdirAll(memberDir(dir), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(memberDir(dir), incarnationFile), fmt.Appendln(nil, n), 0o600)
}

// Predecessors returns the incarnations that the one in dir has replaced on this host, as far as they are known.
func Predecessors(dir string) (all []int64) {
	_ = atomicfile.ReadJSON(filepath.Join(memberDir(dir), predecessorsFile), &all)
	return all
}

// NoteReplaced records in dir that its state is about to replace an earlier one of the same cluster, if old has any.
// A clone of that state counts as none, because the original may still run.
func NoteReplaced(dir, old string) error {
	replaced, err := Incarnation(old)
	if err != nil || !HasState(old) || IsClone(old) {
		return nil //nolint:nilerr // a restore must be able to replace a corrupt state
	}
	return atomicfile.WriteJSON(filepath.Join(memberDir(dir), predecessorsFile), append(Predecessors(old), replaced))
}

// BackupKey returns the path of a secret that lasts as long as the member, and is in no copy of its state.
func BackupKey(dir string) string { return filepath.Join(memberDir(dir), backupKeyFile) }

// Supersede marks the etcd data in dir as obsolete and returns ErrSuperseded. Call it when the given server reports
// that the cluster was restored or recovered without this member. Later starts fail unless ForceNewCluster is set.
func Supersede(dir, server string) error {
	if err := atomicfile.Write(filepath.Join(memberDir(dir), supersededFile), []byte(server), 0o600); err != nil {
		return errors.Join(supersededBy(server), err)
	}
	return supersededBy(server)
}

// CheckCurrent returns ErrSuperseded or ErrOutdated if the etcd data in dir has been marked as obsolete.
func CheckCurrent(dir string) error {
	if reason, err := os.ReadFile(filepath.Join(memberDir(dir), outdatedFile)); err == nil {
		return outdatedBy(string(reason))
	}
	server, err := os.ReadFile(filepath.Join(memberDir(dir), supersededFile))
	if err != nil {
		return nil
	}
	return supersededBy(string(server))
}

func supersededBy(server string) error {
	return fmt.Errorf("%w, and continues on the server at %s", ErrSuperseded, server)
}

// HasState reports whether dir has the state of a member.
func HasState(dir string) bool {
	return wal.Exist(filepath.Join(memberDir(dir), "wal")) && !isJoining(dir)
}

func isJoining(dir string) bool { return fspath.Exists(filepath.Join(memberDir(dir), joiningFile)) }

// minRevisionBump is how far etcd's documentation recommends advancing the revision when restoring a Kubernetes
// cluster.
const minRevisionBump = 1_000_000_000

// firstRevision returns the revision at which etcd resumes after a restore or recovery. It must exceed every revision
// that clients have seen, including unknown ones from after the backup. The Unix time in microseconds does, even if the
// same backup is restored twice. If the clock is too far behind to exceed the last restored revision, firstRevision
// returns last+minRevisionBump.
func firstRevision(last int64, now time.Time) int64 {
	if first := now.UnixMicro(); first > last {
		return first
	}
	return last + minRevisionBump
}

// reincarnate rebuilds the etcd data in c.Dir as a single-member cluster with a new cluster ID and a higher revision.
// It may be called again after an interruption.
func reincarnate(ctx context.Context, c Config, log *zap.Logger) error {
	staging, previous := filepath.Join(c.Dir, "recovering"), filepath.Join(c.Dir, "recovering", "previous")
	if fspath.Exists(memberDir(c.Dir)) || !fspath.Exists(previous) {
		if err := replayAlone(ctx, c, log); err != nil {
			return err
		}
		if err := os.RemoveAll(staging); err != nil {
			return err
		}
		if _, err := restoreDatabase(databaseFile(c.Dir), staging, log); err != nil {
			return err
		}
		if err := NoteReplaced(staging, c.Dir); err != nil {
			return err
		}
		if err := os.Rename(memberDir(c.Dir), previous); err != nil {
			return err
		}
	}
	if err := os.Rename(memberDir(staging), memberDir(c.Dir)); err != nil {
		return err
	}
	return os.RemoveAll(staging)
}

// replayAlone applies the write-ahead log to the database, without contacting other members.
func replayAlone(ctx context.Context, c Config, log *zap.Logger) error {
	if !HasState(c.Dir) {
		return ErrNoState
	}
	c.Peers = nil
	raftStatus.Lock()
	defer raftStatus.Unlock()
	server, err := startMember(c, log)
	if err != nil {
		return err
	}
	defer server.HardStop()
	return awaitLeader(ctx, c, server)
}
