package etcd

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// migrateStaleSolitary removes the "never had peers" marker file if the member does have peers. That happens if they
// joined under an older release, which does not maintain the file.
func (s *Store) migrateStaleSolitary() error {
	if len(s.member.Cluster().Members()) > 1 {
		return s.clearSolitary()
	}
	return nil
}

// migrateStoreWithoutID accepts the store of an older release, which has objects but no cluster ID, so that the caller
// may add one. It returns ErrNoState if the store is empty.
func (s *Store) migrateStoreWithoutID(ctx context.Context) error {
	objects, err := s.client.Get(ctx, "/", clientv3.WithPrefix(), clientv3.WithLimit(1), clientv3.WithKeysOnly())
	if err != nil {
		return fmt.Errorf("etcd: look for objects: %w", err)
	}
	if len(objects.Kvs) == 0 {
		return ErrNoState
	}
	return nil
}
