package rollout

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/proa-project/proa/internal/config"
)

// pollInterval is how often a server reads the record. A read writes nothing to disk.
const pollInterval = 2 * time.Second

// Run follows the record until ctx is cancelled. It returns config.ErrRestart when it is this server's turn.
func (s *Server) Run(ctx context.Context) error {
	for {
		select { // wait first, so that the command that has started the server can finish
		case <-ctx.Done():
			return nil
		case <-time.After(pollInterval):
		}
		if err := s.step(ctx); err != nil {
			return err
		}
	}
}

func (s *Server) step(ctx context.Context) error {
	s.noticeReloads()
	settled := s.remembered && s.err == nil && len(s.plan.changes) == 0 && len(s.record.waiting(s.observe(s.revision))) == 0
	if settled && s.record.Rollout == nil && len(s.Members()) == 1 {
		return nil // nobody else writes the record
	}
	otherVersion := !s.Alone() && s.OtherVersion(ctx)
	removed := s.removedPeers(ctx)

	var restarts bool
	var obstacle error
	err := s.advance(ctx, func(r *record, v view) {
		for _, node := range removed {
			delete(r.Servers, node)
		}
		if restarts, obstacle = r.takeTurn(v, otherVersion), nil; !restarts {
			return
		}
		if obstacle = s.CanRestart(ctx); obstacle != nil {
			restarts, r.Turn = false, turn{}
			r.abandon(s.Node, "cannot restart: "+obstacle.Error())
		}
	})
	s.report(cmp.Or(err, obstacle))
	if !restarts || (err != nil && !errors.Is(err, errNotRemembered)) {
		return nil
	}
	s.Log.Info("Restarting to apply the cluster's settings; pods keep running")
	return config.ErrRestart
}

// removedPeers returns the servers that have reported and then left a cluster with an external etcd, which has no list of
// members to tell them from those that are down. One that returns reports again.
func (s *Server) removedPeers(ctx context.Context) []string {
	v := s.observe(s.revision)
	if v.members != nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return slices.DeleteFunc(s.record.peers(v), func(node string) bool {
		return node == s.Node || slices.Contains(v.live, node) || !s.Removed(ctx, node)
	})
}

var errNotRemembered = errors.New("keep a copy on this host")

// advance confirms the plan and moves the rollout on, with a further change of the record if then is not nil.
func (s *Server) advance(ctx context.Context, then func(*record, view)) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := s.update(ctx, func(r *record, v view) error {
		if len(s.plan.changes) > 0 || r.Turn.Node == s.Node {
			v.quiet = 0
		}
		r.confirm(v, s.plan)
		if r.settle(v); then != nil {
			then(r, v)
		}
		return nil
	})
	s.mu.Lock()
	s.unsaved = err != nil && len(s.plan.changes) > 0
	s.mu.Unlock()
	if err != nil {
		return err
	}

	s.plan = plan{use: s.plan.use, seen: s.plan.seen, follows: true}
	if err := s.remember(s.record.Generation); err != nil {
		return errors.Join(errNotRemembered, err)
	}
	return nil
}

// noticeReloads turns a valid edit of a file that this server reloads into a change for the other servers.
func (s *Server) noticeReloads() {
	for name, check := range s.Reloaded {
		path := s.ownPath(name)
		if !slices.Contains(s.values[name], path) {
			continue
		}
		v, err := s.readOwn(name)
		if err != nil || v.digest() == s.plan.use[name].digest() || v.digest() == s.rejected[name] {
			continue
		}
		if check(path) != nil { // the file's reader logs the reason
			s.rejected[name] = v.digest()
			continue
		}

		edit := set{name: v}
		s.plan.use, s.plan.changes = s.plan.use.with(edit), s.plan.changes.with(edit)
		s.plan.seen = s.plan.seen.with(name, v.digest())
	}
}
