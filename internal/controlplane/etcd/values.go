package etcd

import (
	"errors"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
)

// RestoredValues returns the values of the keys with a prefix, by the rest of their key, from a data directory that is
// not in use. It omits keys with leases and, if a member was killed there, the writes of its last 100 ms.
func RestoredValues(dir, prefix string) (_ map[string][]byte, err error) {
	defer recoverStart(dir, &fatalCause{}, &err)()
	return valuesIn(databaseFile(dir), prefix, false)
}

// SnapshotValues is like RestoredValues, for a snapshot file. It includes the keys with leases.
func SnapshotValues(file, prefix string) (_ map[string][]byte, err error) {
	if err := verifyChecksum(file); err != nil {
		return nil, err
	}
	defer recoverStart(file, &fatalCause{}, &err)()
	return valuesIn(file, prefix, true)
}

func valuesIn(file, prefix string, withLeases bool) (map[string][]byte, error) {
	db, err := bolt.Open(file, 0o600, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return nil, err
	}
	defer db.Close()

	values := map[string][]byte{}
	return values, db.View(func(tx *bolt.Tx) error {
		live, err := liveRevisions(tx.Bucket(schema.Key.Name()), withLeases)
		for _, kv := range live {
			if name, ok := strings.CutPrefix(string(kv.Key), prefix); ok {
				values[name] = kv.Value
			}
		}
		return err
	})
}

// ChangeRestored writes values by key to a directory that Restore or RestoreStopped has just created, and deletes the
// keys whose value is nil. The changes get a new revision, so that clients with a cache notice them.
func ChangeRestored(dir string, changes map[string][]byte) error {
	if len(changes) == 0 {
		return nil
	}
	db := backend.NewDefaultBackend(zap.NewNop(), databaseFile(dir))
	store := mvcc.NewStore(zap.NewNop(), db, &lease.FakeLessor{}, mvcc.StoreConfig{})

	tx := store.Write(traceutil.TODO())
	for key, value := range changes {
		if value == nil {
			tx.DeleteRange([]byte(key), nil)
		} else {
			tx.Put([]byte(key), value, lease.NoLease)
		}
	}
	tx.End()
	return errors.Join(store.Close(), db.Close())
}
