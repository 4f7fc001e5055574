package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// EditFunc changes a map from keys to values. It can add as many keys as it deletes.
type EditFunc func(values map[string][]byte) error

// Fork is like Restore, but creates the state of a separate cluster. The new state contains the latest value and revision
// of each key, as modified by edit. It omits keys with leases, deleted keys and all history.
func Fork(file, dir string, edit EditFunc) error {
	if err := verifyChecksum(file); err != nil {
		return fmt.Errorf("etcd snapshot: %w", err)
	}
	return forkDatabase(file, dir, edit)
}

// ForkStopped is like Fork, but reads the data directory of a stopped member that has no peers. It does not modify the
// source.
func ForkStopped(ctx context.Context, from, dir string, edit EditFunc) error {
	return withReplayed(ctx, from, Config{Dir: dir + ".replay"}, func(file string) error { return forkDatabase(file, dir, edit) })
}

// RestoreStopped is like Restore, but reads the data directory of a stopped member. It does not modify the source.
// If the member may have peers, the state omits the writes that it does not know to be committed, as in a recovery.
func RestoreStopped(ctx context.Context, from, dir string, peers bool, log *slog.Logger) (state State, err error) {
	err = withReplayed(ctx, from, Config{Dir: dir + ".replay", ForceNewCluster: peers}, func(file string) (err error) {
		state, err = restoreDatabase(file, dir, newZapLogger(log))
		return err
	})
	return state, err
}

// withReplayed copies a stopped member to scratch.Dir, applies its write-ahead log, and calls use with the database.
func withReplayed(ctx context.Context, from string, scratch Config, use func(file string) error) error {
	defer func() { _ = os.RemoveAll(scratch.Dir) }()
	if err := os.CopyFS(memberDir(scratch.Dir), os.DirFS(memberDir(from))); err != nil {
		return fmt.Errorf("etcd in %s: %w", from, err)
	}

	scratch.NoFsync = true
	scratch.tick = defaultTick
	scratch.limit = defaultLimit
	if err := replayAlone(ctx, scratch, zap.NewNop()); err != nil {
		return fmt.Errorf("etcd in %s: %w", from, err)
	}
	return use(databaseFile(scratch.Dir))
}

func forkDatabase(file, dir string, edit EditFunc) error {
	from, err := bolt.Open(file, 0o600, &bolt.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer from.Close()
	edited := dir + ".edited"
	defer os.Remove(edited)
	to, err := bolt.Open(edited, 0o600, &bolt.Options{NoSync: true, NoGrowSync: true})
	if err != nil {
		return err
	}
	err = from.View(func(from *bolt.Tx) error {
		return to.Update(func(to *bolt.Tx) error { return forkBuckets(from, to, edit) })
	})
	if err := errors.Join(err, to.Close()); err != nil {
		return err
	}
	_, err = restoreDatabase(edited, dir, zap.NewNop())
	return err
}

func forkBuckets(from, to *bolt.Tx, edit EditFunc) error {
	return from.ForEach(func(name []byte, source *bolt.Bucket) error {
		target, err := to.CreateBucket(name)
		if err != nil {
			return err
		}
		switch string(name) {
		case schema.Key.String():
			return forkKeys(source, target, edit)
		case schema.Lease.String(), schema.Alarm.String(), schema.Members.String(), schema.MembersRemoved.String():
			return nil
		}
		return source.ForEach(target.Put)
	})
}

func forkKeys(source, target *bolt.Bucket, edit EditFunc) error {
	live, err := liveRevisions(source, false)
	if err != nil {
		return err
	}
	values := make(map[string][]byte, len(live))
	for _, kv := range live {
		values[string(kv.Key)] = kv.Value
	}
	if err := edit(values); err != nil {
		return err
	}

	// A new key takes the revision of a deleted one.
	unknown := maps.Clone(values)
	for _, kv := range live {
		delete(unknown, string(kv.Key))
	}
	added := slices.Sorted(maps.Keys(unknown))

	for _, revision := range slices.Sorted(maps.Keys(live)) { // unsorted inserts take quadratic time in one bbolt transaction
		kv := live[revision]
		if _, kept := values[string(kv.Key)]; !kept {
			if len(added) == 0 {
				continue
			}
			kv.Key, added = []byte(added[0]), added[1:]
		}
		kv.Value = values[string(kv.Key)]
		data, err := proto.Marshal(kv)
		if err != nil {
			return err
		}
		if err := target.Put([]byte(revision), data); err != nil {
			return err
		}
	}
	if len(added) > 0 {
		return fmt.Errorf("no revision is left for the new key %s", added[0])
	}
	return nil
}

// liveRevisions returns the latest version of each key that exists, by its encoded revision.
func liveRevisions(bucket *bolt.Bucket, withLeases bool) (map[string]*mvccpb.KeyValue, error) {
	live, seen := map[string]*mvccpb.KeyValue{}, map[string]bool{}
	cursor := bucket.Cursor()
	for revision, data := cursor.Last(); revision != nil; revision, data = cursor.Prev() {
		kv := &mvccpb.KeyValue{}
		if err := proto.Unmarshal(data, kv); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		if !seen[string(kv.Key)] && !mvcc.IsTombstone(revision) && (withLeases || kv.Lease == 0) {
			live[string(revision)] = kv
		}
		seen[string(kv.Key)] = true
	}
	return live, nil
}
