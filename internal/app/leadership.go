package app

import (
	"context"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/controlplane/membership/election"
	"github.com/proa-project/proa/internal/kube/informer"
)

// electionPeriods returns the periods by the number of servers. They stay those of several
// servers when the others are away.
func (s *server) electionPeriods() (election.Periods, <-chan struct{}) {
	alive, changed := s.servers.Servers()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hadOthers = s.hadOthers || len(alive) > 1; s.hadOthers {
		return election.Several, changed
	}
	return election.Alone, changed
}

// elect runs a component while this server holds the Lease of that name. start creates the
// component on informers of its own and starts it in the group.
func (s *server) elect(ctx context.Context, components *errgroup.Group, lease string, start func(context.Context, informer.Factory, *errgroup.Group) error) error {
	client, err := kubernetes.NewForConfig(s.api.LoopbackConfig())
	if err != nil {
		return err
	}
	components.Go(func() error {
		s.elections.RLock()
		defer s.elections.RUnlock()
		return election.Run(ctx, election.Config{
			Client: client, Lease: lease, Identity: s.cluster.Node, Periods: s.electionPeriods, Log: s.log,
			Lead: func(term context.Context) error {
				shared := informer.NewTerm(s.api.Informers())
				defer shared.Close()
				parts, term := errgroup.WithContext(term)
				s.creating.Lock()
				err := start(term, shared, parts)
				s.creating.Unlock()
				if err != nil {
					return err
				}
				shared.Start(ctx.Done()) // they outlive the term
				return parts.Wait()
			},
		})
	})
	return nil
}

// untilReleased returns a context that ends after ctx, when no election needs the API any
// more.
func (s *server) untilReleased(ctx context.Context) context.Context {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() {
		s.elections.Lock()
		defer s.elections.Unlock()
		cancel()
	})
	return longer
}
