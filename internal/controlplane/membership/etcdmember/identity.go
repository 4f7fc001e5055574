package etcdmember

import (
	"context"
	"errors"
	"fmt"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/etcd"
)

// Identify checks that the state in etcd is this cluster's, and records its ID.
func Identify(ctx context.Context, store *etcd.Store, l layout.Layout, saved *config.Cluster) error {
	id, err := store.Identify(ctx, saved.ID, saved.RanBefore(l))
	if err != nil {
		return Explain(err, l, *saved)
	}
	if id == saved.ID {
		return nil
	}
	saved.ID = id
	return saved.Save(l.Cluster())
}

// Explain adds advice for the user to an etcd startup error. The advice assumes that the cluster has no other servers.
func Explain(err error, l layout.Layout, saved config.Cluster) error {
	switch {
	case errors.Is(err, etcd.ErrCorrupt):
		return fmt.Errorf("%w\nThe cluster's state can't be read. `proa restore latest` goes back to the latest snapshot, and `proa restore` lists all of them", err)
	case errors.Is(err, etcd.ErrOtherCluster):
		return fmt.Errorf("%w\nSet --etcd-servers to the etcd cluster that the data directory %s was used with", err, l.Data)
	case !errors.Is(err, etcd.ErrNoState):
		return err
	case saved.Etcd != nil:
		return fmt.Errorf("%w: etcd at %v is empty\nStarting with an empty etcd would remove the data of all pods. Restore etcd from a snapshot, then run `proa up` again; "+
			"to give up the cluster with all its data, run `proa down --purge`", etcd.ErrNoState, saved.Etcd.Endpoints)
	}
	return fmt.Errorf("%w\nStarting with an empty etcd would remove the data of all pods. If the etcd directory is on another disk, mount it and run `proa up` again. "+
		"If it is lost, `proa restore latest` goes back to the latest snapshot; to give up the cluster with all its data, run `proa down --purge`", err)
}
