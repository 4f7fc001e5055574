package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/kube/etcdrecord"
)

// maxTrials is how often a server starts with the next set. More than one, so that a kill does not roll a change back.
const maxTrials = 2

// inputs is what a starting server finds on its host.
type inputs struct {
	cluster   string   // the cluster's ID
	own       set      // what its flags and files specify
	silent    []string // settings for which they specify nothing, not even the default
	requested []string // settings that the user has named in the command that starts the server
	cleared   []string // settings whose flag is missing on purpose, rather than because a release or a file lacks it
	complete  bool     // see Config.Complete
	last      *memory  // nil if the host has never had the cluster's settings
}

// plan is how a server runs.
type plan struct {
	use     set
	changes set // what the other servers are to adopt
	seen    digests
	// rejection is why the user's changes are left out of use.
	rejection string
	// follows is false if use is the host's rather than the cluster's. It then replaces a record that no other server
	// relies on, and is a change of any other.
	follows   bool
	inTurn    bool // the server has restarted itself
	trial     bool // a failure rolls the change back
	dismisses bool // the user has restarted the server, so the last failure need not be shown any more
}

// begin decides with which settings a server starts. It changes the record only during the server's turn.
func (r *record) begin(v view, in inputs) (plan, error) {
	p := plan{inTurn: r.Turn.Node == v.node, follows: r.Generation > 0}
	p.dismisses = !p.inTurn
	if p.inTurn && r.Rollout != nil {
		if r.Turn.Starts++; r.Turn.Starts > maxTrials {
			r.abandon(v.node, "exited repeatedly while starting")
		}
	}

	self, known := r.Servers[v.node]
	base, seen := r.Current, self.Seen
	if r.Rollout != nil && (p.inTurn || (known && self.Running.match(r.Rollout.Next))) {
		base = r.Rollout.Next
	}

	switch last := in.last; {
	case last != nil && last.Joining && p.follows && !r.isAlone(v):
		p.use, p.seen = base, in.own.digests()
		return p, checkJoin(in.own, base)
	case last == nil || last.Joining:
		in.last = nil
		if known && !self.Independent {
			break
		}
		// The server has no previous start, so all that it specifies is a change.
		if seen = nil; !p.follows || r.isAlone(v) {
			p.use, p.seen, p.follows = in.own, in.own.digests(), false
			return p, nil
		}
	case last.Cluster != in.cluster || last.Generation > r.Generation || !known:
		// A backup was restored. As with its other settings, a server that is alone keeps what it had.
		if seen = last.Seen; !p.follows || r.isAlone(v) {
			base, p.follows = last.Set, false
		}
	}

	if in.complete && r.isAlone(v) {
		in.cleared = settings.SharedNames()
	}
	p.changes, p.seen = in.changes(base, seen, p.inTurn)
	if p.rejection = r.checkSize(v, p.changes); p.rejection != "" {
		p.changes = nil
	}
	p.use = base.with(p.changes)
	p.trial = p.inTurn && r.Rollout != nil && len(p.changes) == 0
	return p, nil
}

// maxSets is the space in the record for the current and the next set. The rest is for the servers' reports.
const maxSets = etcdrecord.MaxBytes - 32<<10

// checkSize returns why the changes cannot be rolled out, or "". A set may grow only to half of the space, so that it
// leaves room for the next change.
func (r *record) checkSize(v view, changes set) string {
	if len(changes) == 0 || r.isAlone(v) {
		return ""
	}
	next := r.target().with(changes)
	before, after := etcdrecord.Size(r.Current), etcdrecord.Size(next)
	if before+after <= maxSets && after <= max(before, maxSets/2) {
		return ""
	}

	larger := next
	if before > after {
		larger = r.Current
	}
	byFileSize := func(a, b string) int { return cmp.Compare(len(larger[a].File), len(larger[b].File)) }
	largest := slices.MaxFunc(slices.Sorted(maps.Keys(larger)), byFileSize)
	return fmt.Sprintf("the change of %s on %s was rejected, because the servers share at most %d KiB of compressed settings: "+
		"shorten the file of --%s", flagNames(slices.Sorted(maps.Keys(changes))), v.node, maxSets/2>>10, largest)
}

// changes returns the settings that the user has changed on this host, and the next value of report.Seen. A server that
// has restarted itself ignores edits, which may be unfinished.
func (in inputs) changes(base set, seen digests, inTurn bool) (set, digests) {
	changes, next := set{}, digests{}
	maps.Copy(next, seen)
	for _, name := range settings.SharedNames() {
		requested := slices.Contains(in.requested, name)
		if slices.Contains(in.silent, name) || (inTurn && !requested) {
			continue
		}

		own := in.own[name].digest()
		edited := own != seen[name]
		switch {
		case in.last != nil && in.last.Overrides && own == in.last.Set[name].digest():
			edited = false // `proa up` has passed the cluster's value, which may have changed since
		case own == "":
			// Removing an outdated flag or file changes nothing, and nor does a restore on a host that lacks the file.
			removed := base[name].ByDefault || slices.Contains(in.cleared, name)
			edited = edited && removed && in.last != nil && seen[name] == base[name].digest()
		}

		if (requested || edited) && own != base[name].digest() {
			changes[name] = in.own[name]
		}
		next[name] = own
	}
	maps.DeleteFunc(next, func(_, digest string) bool { return digest == "" })
	return changes, next
}

// checkJoin returns an error if a joining server was given settings that the cluster does not have.
func checkJoin(own, cluster set) error {
	if names := cluster.digests().differences(cluster.with(own)); len(names) > 0 {
		return fmt.Errorf("this host's flags or files differ from the cluster's %s: join without them, and use `proa up` afterwards",
			flagNames(names))
	}
	return nil
}

func flagNames(names []string) string { return "--" + strings.Join(names, ", --") }
