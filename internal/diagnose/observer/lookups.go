package observer

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/kube/observation"
)

const (
	maxGroups, maxNames = 32, 24
	// searchTime is how far apart the responses of one search can be: a resolver's default timeout. Some resolvers query
	// all search domains concurrently, so a failure can follow the success.
	searchTime = 5 * time.Second
	// A search has failed once the name itself and all clusterDomains have. Not every resolver tries all of them, so it
	// has also failed if nothing succeeds within patience.
	clusterDomains, patience = 3, time.Second
)

type outcome int

const (
	resolved outcome = iota
	missing
	unanswered
)

// lookups holds the recent responses to one pod. They are grouped by the name's first label, which all queries of a
// search have in common.
type lookups map[string][]response

// response summarizes the responses for one fully qualified name.
type response struct {
	name        string
	resolved    time.Time
	failures    int // since the last evaluation
	first, last time.Time
	unanswered  bool
}

func firstLabel(name string) string {
	label, _, _ := strings.Cut(name, ".")
	return label
}

// add notes a response. At its limits it forgets whole groups, because a failure without the success that ended its
// search would be a false observation.
func (l lookups) add(name string, result outcome, now time.Time) {
	label := firstLabel(name)
	group := l[label]
	i := slices.IndexFunc(group, func(r response) bool { return r.name == name })
	if i < 0 {
		if group == nil && len(l) >= maxGroups && !l.evictResolved() {
			return
		}
		if len(group) == maxNames {
			group = nil
		}
		i, group = len(group), append(group, response{name: name})
		l[label] = group
	}
	r := &group[i]
	if result == resolved {
		r.resolved = now
		return
	}
	if r.failures++; r.failures == 1 {
		r.first = now
	}
	r.last, r.unanswered = now, result == unanswered
}

func (l lookups) evictResolved() bool {
	for label, group := range l {
		if !group[len(group)-1].resolved.IsZero() {
			delete(l, label)
			return true
		}
	}
	return false
}

func (l lookups) expire(now time.Time) {
	maps.DeleteFunc(l, func(_ string, group []response) bool {
		return !slices.ContainsFunc(group, func(r response) bool { return min(now.Sub(r.last), now.Sub(r.resolved)) < searchTime })
	})
}

func (l lookups) resolvedSince(name string, searches searchList, since time.Time) bool {
	return slices.ContainsFunc(l[firstLabel(name)], func(r response) bool { return r.resolved.After(since) && searches.expands(name, r.name) })
}

// takeFailed returns the names for which a whole search has failed since the last call.
func (l lookups) takeFailed(searches searchList, now time.Time) (found []observation.Observation) {
	for _, group := range l {
		for stem, tried := range searches.partition(group) {
			seen, wait := summarize(stem, tried)
			if !l.resolvedSince(stem, searches, seen.Last.Add(-searchTime)) {
				if now.Sub(seen.First) < wait {
					continue
				}
				found = append(found, seen)
			}
			for _, r := range tried {
				r.failures = 0
			}
		}
	}
	return found
}

// summarize returns the observation for the queries of one search, and how long that search may take to succeed.
func summarize(stem string, tried []*response) (seen observation.Observation, wait time.Duration) {
	seen.Kind, seen.Name, wait = observation.Unresolved, stem, patience
	if seen.Searched = len(tried) > 1; !seen.Searched {
		seen.Name = tried[0].name
	}
	for _, r := range tried {
		if r.failures == 0 {
			continue
		}
		if r.name == stem {
			if seen.ServerFailure = r.unanswered; len(tried) > clusterDomains {
				wait = 0
			}
		}
		if seen.First.IsZero() || r.first.Before(seen.First) {
			seen.First = r.first
		}
		if r.last.After(seen.Last) {
			seen.Last = r.last
		}
		seen.Count = max(seen.Count, (r.failures+1)/2) // most lookups send an A and an AAAA query
	}
	return seen, wait
}

// searchList holds the search domains of a resolv.conf.
type searchList []string

// expands reports whether a search for stem can query name.
func (s searchList) expands(stem, name string) bool {
	rest, ok := strings.CutPrefix(name, stem)
	return ok && (rest == "" || rest[0] == '.' && slices.Contains(s, rest[1:]))
}

// stem returns name without the longest search domain that it ends in.
func (s searchList) stem(name string) string {
	for i := range len(name) {
		if name[i] == '.' && slices.Contains(s, name[i+1:]) {
			return name[:i]
		}
	}
	return name
}

// partition groups the failed queries by the name that the application looked up, and omits searches without new
// failures. The longest name wins: in namespace shop, db.shop.svc.cluster.local belongs to a search for db.shop if there
// is one, and otherwise to a search for db.
func (s searchList) partition(group []response) map[string][]*response {
	var stems []string
	for _, r := range group {
		stems = append(stems, s.stem(r.name))
	}
	slices.SortFunc(stems, func(a, b string) int { return len(b) - len(a) })
	searches := map[string][]*response{}
	for i := range group {
		if r := &group[i]; !r.last.IsZero() {
			stem := stems[slices.IndexFunc(stems, func(stem string) bool { return s.expands(stem, r.name) })]
			searches[stem] = append(searches[stem], r)
		}
	}
	maps.DeleteFunc(searches, func(_ string, tried []*response) bool {
		return !slices.ContainsFunc(tried, func(r *response) bool { return r.failures > 0 })
	})
	return searches
}
