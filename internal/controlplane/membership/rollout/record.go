package rollout

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	// trialTimeout is how long a server may take to start with the next set, and turnTimeout how long the others wait.
	trialTimeout = 2 * time.Minute
	turnTimeout  = 3 * time.Minute
	// absenceTimeout is how long a rollout waits for a server that is not live. A restart can cost the cluster its
	// quorum, after which healthy servers need a few seconds to register again.
	absenceTimeout = 20 * time.Second
	// idleTimeout is how long it waits for a live server that does not take its turn, as with a full disk.
	idleTimeout = time.Minute
)

// record is the value in etcd.
type record struct {
	// Generation counts the writes. Unlike etcd's revision, it goes back when a backup is restored.
	Generation int               `json:"generation"`
	Current    set               `json:"current,omitempty"`
	Rollout    *change           `json:"rollout,omitempty"`
	Turn       turn              `json:"turn,omitzero"`
	Failure    *failure          `json:"failure,omitempty"` // of the last rollout
	Servers    map[string]report `json:"servers,omitempty"`
}

// change is a set that some servers do not run yet.
type change struct {
	Next set    `json:"next"`
	By   string `json:"by"`
}

// turn is the permission for one server to restart.
type turn struct {
	Node   string `json:"node"`
	Starts int    `json:"starts,omitempty"` // with the next set
}

type failure struct {
	By   string `json:"by"` // the server that made the change
	Text string `json:"text"`
}

// report is what a server has stored about itself.
type report struct {
	Running digests `json:"running,omitempty"`
	// Seen is what its flags and files specified at its last start. Only a difference from that is a change, because a
	// systemd unit repeats its flags at every start.
	Seen digests `json:"seen,omitempty"`
	// Independent is found in the records of earlier releases, for a server that has never had the cluster's settings.
	// Without it, that server's next start would drop its own, such as an audit policy.
	Independent bool `json:"independent,omitempty"`
}

// view is what a running server knows of the others.
type view struct {
	node    string
	members []string // including those that are down; nil with an external etcd
	live    []string
	quiet   time.Duration // how long the record has not changed
}

// target returns the set that all servers should run.
func (r *record) target() set {
	if r.Rollout != nil {
		return r.Rollout.Next
	}
	return r.Current
}

// peers returns the sorted names of the servers that have reported, except those that are known to have been removed.
func (r *record) peers(v view) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.Servers)), v.isRemoved)
}

func (v view) isRemoved(node string) bool {
	return v.members != nil && node != v.node && !slices.Contains(v.members, node)
}

func (r *record) isAlone(v view) bool {
	others := v.members
	if others == nil {
		others = r.peers(v)
	}
	return !slices.ContainsFunc(others, func(node string) bool { return node != v.node })
}

// isBehind reports whether a server must restart to run the target.
func (r *record) isBehind(node string) bool {
	return !r.Servers[node].Running.match(r.target())
}

// waiting returns the servers that are expected to restart. One that is down gets the settings when it starts.
func (r *record) waiting(v view) []string {
	return slices.DeleteFunc(r.peers(v), func(node string) bool {
		mayReturn := r.Rollout != nil && v.quiet < absenceTimeout
		mayTakeTurn := slices.Contains(v.live, node) && v.quiet < idleTimeout
		expected := node == v.node || mayTakeTurn || mayReturn
		return node != r.Turn.Node && (!expected || !r.isBehind(node))
	})
}

// confirm records that a server is Ready with the settings of p, and begins the rollout of its changes.
func (r *record) confirm(v view, p plan) {
	self := report{Running: p.use.digests(), Seen: p.seen}
	if p.dismisses && r.Failure != nil && r.Failure.By == v.node {
		r.Failure = nil
	}
	if p.rejection != "" {
		r.Failure = &failure{By: v.node, Text: p.rejection}
	}

	changes := p.changes
	if !p.follows { // another server may have written the first record meanwhile
		changes = p.use
	}

	switch next := r.target().with(changes); {
	case !p.follows && (r.Generation == 0 || r.isAlone(v)):
		r.Current, r.Rollout = p.use, nil
	case !next.digests().match(r.target()):
		r.Rollout, r.Failure = &change{Next: next, By: v.node}, nil
	}

	if r.Servers == nil {
		r.Servers = map[string]report{}
	}
	r.Servers[v.node] = self
	if r.Turn.Node == v.node {
		r.Turn = turn{}
	}
}

// settle completes a rollout that nothing is waiting for, and ends the turn of a server that has not returned.
func (r *record) settle(v view) {
	if r.Turn.Node != "" && (v.quiet > turnTimeout || v.isRemoved(r.Turn.Node)) {
		// A restore leaves one server. The absence of the others says nothing about the change, which may turn on encryption.
		if !r.isAlone(v) {
			r.abandon(r.Turn.Node, "did not return from its restart")
		}
		r.Turn = turn{}
	}
	if r.Rollout != nil && len(r.waiting(v)) == 0 {
		r.Current, r.Rollout = r.Rollout.Next, nil
	}
}

// abandon rolls back the rollout, if there is one, because of a server.
func (r *record) abandon(node, reason string) {
	if r.Rollout != nil {
		changed := flagNames(r.Current.digests().differences(r.Rollout.Next))
		text := fmt.Sprintf("the change of %s on %s was rolled back, because %s %s", changed, r.Rollout.By, node, reason)
		r.Rollout, r.Failure = nil, &failure{By: r.Rollout.By, Text: text}
	}
}

// takeTurn reports whether this server is to restart now. A restart for another Kubernetes version cannot be rolled
// back, so it waits until all servers are live, and the first failure stops the others.
func (r *record) takeTurn(v view, otherVersion bool) bool {
	allLive := !slices.ContainsFunc(r.peers(v), func(node string) bool { return !slices.Contains(v.live, node) })
	wanted := r.isBehind(v.node) || (otherVersion && allLive)
	if !wanted || r.Turn.Node != "" {
		return false
	}
	r.Turn = turn{Node: v.node}
	return true
}
