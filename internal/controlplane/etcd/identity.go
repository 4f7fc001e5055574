package etcd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// identityKey holds the ID of the cluster whose state this is. It lies outside of the
// API server's /registry.
const identityKey = "proa.dev/cluster-id"

// ErrNoState says that a cluster has run before and its state is not there. A cluster
// that started all the same would be an empty one, and its node would remove the data
// and the logs of every pod, because the API no longer has them.
var ErrNoState = errors.New("the cluster has run before, and its state is missing")

// ErrOtherCluster says that the state is another cluster's.
var ErrOtherCluster = errors.New("the state belongs to another cluster")

// Identify returns the ID of the cluster whose state is in the store, and gives a new
// state one. known is the ID that the caller has noted, or empty. existing says that
// the cluster has run before: an empty store then is ErrNoState.
func (s *Store) Identify(ctx context.Context, known string, existing bool) (id string, err error) {
	got, err := s.client.Get(ctx, identityKey)
	if err != nil {
		return "", fmt.Errorf("etcd: read the cluster's ID: %w", err)
	}
	if len(got.Kvs) > 0 {
		if id = string(got.Kvs[0].Value); known != "" && id != known {
			return "", fmt.Errorf("etcd: %w: its ID is %s, and not %s", ErrOtherCluster, id, known)
		}
		return id, nil
	}
	if existing {
		// A state that was written before clusters had IDs has objects and no ID.
		objects, err := s.client.Get(ctx, "/", clientv3.WithPrefix(), clientv3.WithLimit(1), clientv3.WithKeysOnly())
		if err != nil {
			return "", fmt.Errorf("etcd: look for objects: %w", err)
		}
		if len(objects.Kvs) == 0 {
			return "", ErrNoState
		}
	}
	if id = known; id == "" {
		id = rand.Text()
	}
	if _, err := s.client.Put(ctx, identityKey, id); err != nil {
		return "", fmt.Errorf("etcd: write the cluster's ID: %w", err)
	}
	return id, nil
}
