// Package standing ranks nodes by their fitness for a Service's traffic (docs/adr/0047-traffic-leaves-a-silent-host.md).
//
// A Service uses those of its endpoints whose nodes have the best standing, so no standing ever leaves it without
// endpoints. A node's own rules go by its own probes. EndpointSlices go by the reports of all nodes; see Agree.
package standing

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// Standing is a node's fitness for traffic. A lower value is better.
type Standing int

const (
	// Good is also the standing of a node about which nothing is known.
	Good Standing = iota
	// Recovering means that the node responds again, but has not done so for long enough.
	Recovering
	// Stopping means that the node has announced that it is about to stop its pods.
	Stopping
	// Silent means that the node's kernel has stopped responding.
	Silent
)

func (s Standing) String() string { return [...]string{"good", "recovering", "stopping", "silent"}[s] }

// Entry is the standing of one node.
type Entry struct {
	Standing Standing
	// Ranges have the addresses that are known to be on the node.
	Ranges []netip.Prefix
	// SilentSince is when a Silent node missed its first probe.
	SilentSince time.Time
}

// Equal reports whether two entries are the same.
func (e Entry) Equal(o Entry) bool {
	return e.Standing == o.Standing && slices.Equal(e.Ranges, o.Ranges) && e.SilentSince.Equal(o.SilentSince)
}

// Table has the nodes whose standing is not Good, by name. It must not be modified once it is shared.
type Table map[string]Entry

// Equal reports whether two tables are the same.
func (t Table) Equal(o Table) bool { return maps.EqualFunc(t, o, Entry.Equal) }

// Of returns the standing of an endpoint. Its address decides only if it names no node, like those of the API servers.
func (t Table) Of(node string, addr netip.Addr) Standing {
	if node != "" {
		return t[node].Standing
	}
	for _, e := range t {
		if slices.ContainsFunc(e.Ranges, func(r netip.Prefix) bool { return r.Contains(addr) }) {
			return e.Standing
		}
	}
	return Good
}

// Has reports whether any node has a standing.
func (t Table) Has(s Standing) bool {
	for _, e := range t {
		if e.Standing == s {
			return true
		}
	}
	return false
}

// Changes returns the nodes that differ between two tables, each with the worse of its entries.
func Changes(before, now Table) Table {
	changes := Table{}
	for _, t := range []Table{before, now} {
		for name, e := range t {
			if !before[name].Equal(now[name]) && e.Standing > changes[name].Standing {
				changes[name] = e
			}
		}
	}
	return changes
}
