package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/config/settings"
)

// State describes the cluster's settings. It is zero while all servers agree.
type State struct {
	ChangedBy   string   // the server whose change is being rolled out, or has failed
	Waiting     []string // the servers that have yet to restart
	RolledBack  string   // why the last change has failed
	Differences []string
	Unsaved     bool // this server runs with a change that the others do not know of yet
}

// State returns the state as of the last poll.
func (s *Server) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.record.describe(s.view())
	state.Differences = append(state.Differences, s.unused...)
	state.Unsaved = s.unsaved && !s.record.isAlone(s.view())
	if s.err != nil {
		state.Differences = append(state.Differences, fmt.Sprintf("%s cannot synchronize the cluster's settings: %v", s.Node, s.err))
	}
	return state
}

// Changing reports whether a change is being rolled out, and has recently made progress.
func (s *Server) Changing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.record.Rollout != nil && s.view().quiet < turnTimeout
}

func (r *record) describe(v view) State {
	state := State{Waiting: r.waiting(v)}
	if r.Failure != nil {
		state.ChangedBy, state.RolledBack = r.Failure.By, r.Failure.Text
	}
	if r.Rollout != nil {
		state.ChangedBy, state.Differences = r.Rollout.By, r.disruptions()
	}

	for _, node := range r.peers(v) {
		if text := r.difference(v, node); text != "" && !slices.Contains(state.Waiting, node) {
			state.Differences = append(state.Differences, text)
		}
	}
	for _, node := range slices.Sorted(slices.Values(v.live)) {
		if node != v.node && !slices.Contains(r.peers(v), node) {
			state.Differences = append(state.Differences, node+" has not reported its settings: it is joining, or has just stopped")
		}
	}
	return state
}

// difference describes a server that lacks the current settings and is not about to restart, or returns "".
func (r *record) difference(v view, node string) string {
	names := r.Servers[node].Running.differences(r.Current)
	switch {
	case len(names) == 0 || r.Rollout != nil:
		return ""
	case slices.Contains(v.live, node):
		return fmt.Sprintf("%s has not restarted for the change of %s: its disk may be full. "+
			"It gets the change once that is fixed", node, flagNames(names))
	}
	return fmt.Sprintf("%s is down, and gets the change of %s when it starts", node, flagNames(names))
}

// disruptions describes the settings of the rollout that a host accepts only while its pods are stopped. They are not
// rejected, because the cluster needs the other servers to store a change.
func (r *record) disruptions() (warnings []string) {
	for _, name := range r.Current.digests().differences(r.Rollout.Next) {
		setting, _ := settings.Lookup(name)
		from, to := strings.Join(r.Current[name].Text, ","), strings.Join(r.Rollout.Next[name].Text, ",")
		if allow := setting.Change.Allow; allow != nil && allow(from, to, true) != nil {
			warnings = append(warnings, fmt.Sprintf(
				"the change of --%s disrupts running pods: restart those on hosts other than %s once all servers have it", name, r.Rollout.By))
		}
	}
	return warnings
}
