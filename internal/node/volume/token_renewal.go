package volume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"
)

// RenewTokens replaces the service account tokens that are outdated, in the volumes of all pods. It returns an error if
// a pod still has an outdated token afterwards.
func (m *Manager) RenewTokens(ctx context.Context, outdated func(token string) bool) (err error) {
	m.mu.Lock()
	states := maps.Clone(m.pods)
	m.mu.Unlock()
	for uid, state := range states {
		if !state.expireTokens(outdated) {
			continue
		}
		failed := m.refresh(ctx, uid)
		if failed != nil {
			m.queue.AddRateLimited(uid)
		} else if state.expireTokens(outdated) {
			failed = fmt.Errorf("pod %s still has a token signed with the old key", uid)
		}
		err = errors.Join(err, failed)
	}
	return err
}

// expireTokens makes the pod's outdated tokens due for rotation, and reports whether its containers may be
// using such a token.
func (s *podState) expireTokens(outdated func(string) bool) (found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for place, t := range s.tokens {
		if outdated(t.value) {
			t.issued, found = time.Time{}, true
			s.tokens[place] = t
		}
	}
	return found && s.ready && !s.gone
}
