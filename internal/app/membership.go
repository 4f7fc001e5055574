package app

import (
	"context"
	"errors"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/membership/enroll"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
)

// joinAndStartServer joins this host to an existing cluster as a server, and rolls the join back if startup fails.
func (s *system) joinAndStartServer(ctx context.Context, components *errgroup.Group, began time.Time) error {
	attempt, err := s.applicant().JoinAsServer(ctx)
	if err != nil {
		return err
	}
	s.controlPlane.etcd.set(attempt.Store)
	if err = s.startServer(ctx, components, began); err != nil {
		components.Go(func() error {
			<-ctx.Done() // or else the node would register again
			if err := attempt.RollBack(context.WithoutCancel(ctx)); err != nil {
				s.log.Error("Failed to roll the join back", "err", err)
			}
			return nil
		})
	}
	return err
}

// openSharedState opens the embedded etcd of a server that may have peers, and stops the server when a later
// incarnation appears.
func (s *system) openSharedState(ctx context.Context, components *errgroup.Group) error {
	if s.cluster.Etcd != nil {
		return nil
	}
	if s.cluster.EtcdPort != 0 && s.controlPlane.etcd.get() == nil {
		if err := s.controlPlane.etcd.fill(s.applicant().OpenState(ctx)); err != nil {
			return err
		}
	}
	components.Go(func() error { return enroll.SuperviseIncarnation(ctx, s.layout, s.allServersAlive) })
	return nil
}

// allServersAlive returns false during startup.
func (s *system) allServersAlive() bool {
	store, registry := s.controlPlane.etcd.get(), s.controlPlane.servers.get()
	if store == nil || registry == nil {
		return false
	}
	alive, _ := registry.Servers()
	return len(alive) >= len(store.Members()) && store.Connected().Err() == nil
}

// takePart promotes a healthy server to a voting etcd member, and keeps its peer address up to date.
func (s *system) takePart(ctx context.Context, components *errgroup.Group) error {
	store := s.controlPlane.etcd.get()
	if err := store.Promote(ctx); err != nil {
		return err
	}
	enroll.UpdateAddress(ctx, s.config, store, s.log)
	components.Go(func() error { enroll.FollowAddress(ctx, s.config, store, s.log); return nil })
	return nil
}

func (s *system) replica() apiserver.Replica {
	store := s.controlPlane.etcd.get()
	incarnation := store.Incarnation()
	header := func() http.Header { return join.ServerHeader(incarnation, store.PeerPort()) }
	return apiserver.Replica{Header: header, Connected: store.Connected}
}

// quorumTimeout is how long a status request waits for a linearizable read. An election takes less than 2 s.
const quorumTimeout = 3 * time.Second

var errNoQuorum = errors.New("this server has no quorum and rejects writes: start the servers that are down, or reconnect them. If they are lost for good, run `proa recover` here")

// addServerHealth adds the state of the cluster's servers to the status of a ready one.
func (s *system) addServerHealth(st *control.Status) {
	if !st.Ready || len(st.Servers) < 2 {
		return
	}
	if err := s.controlPlane.servers.get().CheckEncryption(); err != nil {
		st.Problem = err.Error()
	}
	if s.cluster.Etcd != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), quorumTimeout)
	defer cancel()
	store := s.controlPlane.etcd.get()
	var health errgroup.Group
	health.Go(func() error { return store.Health(ctx) })
	voters := 0
	for _, m := range store.MemberStates(ctx) {
		st.Members = append(st.Members, control.Member{Name: m.Name, Reachable: m.Reachable, Leader: m.Leader, Joining: m.Learner})
		if !m.Learner {
			voters++
		}
	}
	st.Quorum = voters/2 + 1
	if health.Wait() != nil {
		st.NoQuorum, st.Problem = true, errNoQuorum.Error()
	}
}
