package app

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/proa-project/proa/internal/controlplane/etcd"
)

// ranBefore reports whether the cluster's state was made by an earlier start. Files
// written before clusters had IDs have no record of it; then a kubeconfig shows it, which
// a start writes once it has the state.
func (s *server) ranBefore() bool {
	if s.cluster.ID != "" {
		return true
	}
	_, err := os.Stat(s.layout.Kubeconfig())
	return err == nil
}

// identify checks that the state in etcd is this cluster's, and records its ID.
func (s *server) identify(ctx context.Context) error {
	id, err := s.etcd.Identify(ctx, s.cluster.ID, s.ranBefore())
	if err != nil {
		return s.explainMissingState(err)
	}
	if id == s.cluster.ID {
		return nil
	}
	s.cluster.ID = id
	return s.cluster.save(s.layout.Cluster())
}

// explainMissingState adds to etcd's refusal what the user can do.
func (s *server) explainMissingState(err error) error {
	switch {
	case errors.Is(err, etcd.ErrDamaged):
		return fmt.Errorf("%w\nThe cluster's state can't be read. `proa restore latest` goes back to the latest snapshot, and `proa restore` lists all of them", err)
	case errors.Is(err, etcd.ErrOtherCluster):
		return fmt.Errorf("%w\nName the etcd cluster that %s was used with, in --etcd-servers", err, s.layout.Data)
	case !errors.Is(err, etcd.ErrNoState):
		return err
	case s.cluster.Etcd != nil:
		return fmt.Errorf("%w: etcd at %v is empty\nAn empty cluster would remove the data of all pods. Restore etcd from a snapshot, then run `proa up` again; "+
			"to give up the cluster with all its data, run `proa down --purge`", etcd.ErrNoState, s.cluster.Etcd.Endpoints)
	}
	return fmt.Errorf("%w\nAn empty cluster would remove the data of all pods. If that folder is on another disk, mount it and run `proa up` again. "+
		"If it is lost, `proa restore latest` goes back to the latest snapshot; to give up the cluster with all its data, run `proa down --purge`", err)
}
