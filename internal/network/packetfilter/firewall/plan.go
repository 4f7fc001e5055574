package firewall

import (
	"maps"
	"slices"
	"strings"

	"github.com/google/nftables"

	"github.com/proa-project/proa/internal/network/nft"
)

// FirewalldTable is the name of firewalld's table.
const FirewalldTable = "firewalld"

// Accept is a rule that accepts the packets with a mark. Its comment identifies it.
type Accept struct {
	Mark    uint32
	Comment string
}

// AcceptRules returns a cluster's rules for traffic within the cluster, and for its traffic with other hosts.
func AcceptRules(clusterID string) (inside, outside Accept) {
	return Accept{nft.AcceptMark, "proa-" + clusterID}, Accept{nft.OutsideMark, "proa-" + clusterID + "-outside"}
}

// isProas reports whether r is an accept rule of any cluster. Clusters ignore each other's rules, or they would compete
// for the last place.
func (r rule) isProas() bool {
	return r.verdict == accept && r.tagged && strings.HasPrefix(r.comment, "proa-")
}

// Edit inserts or deletes one of a cluster's rules.
type Edit struct {
	Accept
	Chain  string
	Delete bool
	// Handle is the rule to delete, or the one to insert before. 0 is the end of the chain.
	Handle uint64
}

// Plan returns the edits that let a cluster's traffic through a table, deletions first. The rule for traffic within the
// cluster comes first in each base chain that can drop packets. The rule for traffic with other hosts comes just before
// the firewall's default, so it never overrides an explicit rule. Unless open is set, all rules are deleted.
func (t Table) Plan(clusterID string, open bool) []Edit {
	names := slices.Sorted(maps.Keys(t.Chains))
	found := defaults{Table: t, at: map[string]int{}, seen: map[string]bool{}}
	for _, name := range names {
		if c := t.Chains[name]; open && c.Filters() {
			found.forward = c.filtersAt(nftables.ChainHookForward)
			found.search(c, c.PolicyDrop)
		}
	}

	inside, outside := AcceptRules(clusterID)
	var deletions, insertions []Edit
	for _, name := range names {
		c := t.Chains[name]
		needsInside := open && c.Filters() && t.CanDrop(c)
		place, needsOutside := found.at[name]
		before, passed := uint64(0), 0 // passed counts the firewall's own rules
		for _, r := range c.rules {
			switch {
			case !r.isProas():
				if passed == place {
					before = r.handle
				}
				passed++
			case r.comment == inside.Comment && needsInside:
				needsInside = false
			case r.comment == inside.Comment:
				deletions = append(deletions, Edit{inside, name, true, r.handle})
			case r.comment == outside.Comment && needsOutside && passed == place:
				needsOutside = false
			case r.comment == outside.Comment:
				deletions = append(deletions, Edit{outside, name, true, r.handle})
			}
		}

		if needsInside {
			insertions = append(insertions, Edit{inside, name, false, c.firstHandle()})
		}
		if needsOutside {
			insertions = append(insertions, Edit{outside, name, false, before})
		}
	}
	return append(deletions, insertions...)
}

func (c *Chain) firstHandle() uint64 {
	if len(c.rules) == 0 {
		return 0
	}
	return c.rules[0].handle
}

// defaults finds the places at which a firewall drops whatever its rules have not decided.
type defaults struct {
	Table
	forward bool           // the current base chain filters forwarded packets
	at      map[string]int // by chain, how many of the firewall's own rules precede the default
	seen    map[string]bool
}

// search records the defaults of a chain, and of those to which it passes all packets of a link, as zones do. fallsToDrop
// specifies whether packets that leave the chain undecided are dropped by the policy.
func (d defaults) search(c *Chain, fallsToDrop bool) {
	if c == nil || d.seen[c.Name] {
		return
	}
	d.seen[c.Name] = true

	rules := slices.DeleteFunc(slices.Clone(c.rules), rule.isProas)
	for i, r := range rules {
		always, wholeLink := r.dependsOnlyOn(), r.dependsOnlyOn(inName, inIndex, outLink)
		wholeZone := wholeLink && d.ID.Name == FirewalldTable
		switch {
		case d.drops(r):
			if always || wholeZone {
				d.record(c, rules[:i], true)
				return
			}
		case r.verdict == back && always && fallsToDrop:
			d.record(c, rules[:i], false)
			return
		case r.verdict == back && c.Hook == nil && !fallsToDrop:
			return // a drop that follows belongs to an allowlist, as in DOCKER-USER
		case r.target != "" && wholeLink:
			d.search(d.Chains[r.target], fallsToDrop && r.verdict == goTo)
		case r.target != "" && !d.forward && d.ID.Name == FirewalldTable && r.dependsOnlyOn(family, source):
			d.searchSourceZone(d.Chains[r.target])
		}
		if always && slices.Contains([]verdict{accept, back, goTo}, r.verdict) {
			return
		}
	}
	if fallsToDrop {
		d.record(c, rules, false)
	}
}

// searchSourceZone records the default of a firewalld zone that is bound to sources. A zone that bans them has none; see markZones.
func (d defaults) searchSourceZone(c *Chain) {
	if c == nil || d.seen[c.Name] {
		return
	}
	if i := slices.IndexFunc(slices.DeleteFunc(slices.Clone(c.rules), rule.isProas), rule.acceptsAllICMP); i >= 0 {
		d.at[c.Name] = i
	}
}

// record notes a default that follows the given rules, and is a catch-all rule or else the policy. The last of those
// rules may be part of it: they log the packets as blocked, or reject each protocol in its own way.
func (d defaults) record(c *Chain, rules []rule, catchAll bool) {
	d.at[c.Name] = len(rules)
	for i, r := range slices.Backward(rules) {
		if i > 0 && rules[i-1].handle == r.handle {
			return // nothing can be inserted between the entries of a verdict map
		}

		perProtocol := catchAll && r.dependsOnlyOn(family, protocol)
		// Only tunnels between nodes carry the mark in input and output chains. To stop them, a rule must name them.
		general := !d.forward && !r.names(source, destination, port)
		decides := r.verdict != proceed && r.verdict != logOnly && (r.verdict != jump || d.reaches(r.target, accept, drop))
		switch {
		case d.drops(r) && (perProtocol || general):
			d.at[c.Name] = i
		case decides:
			return
		case r.verdict == logOnly || d.reaches(r.target, logOnly):
			d.at[c.Name] = i
		}
	}
}

// drops reports whether a rule drops all packets that it matches, directly or by a chain such as the customary LOGDROP.
// Bans may share that chain, so nothing may be accepted in it.
func (t Table) drops(r rule) bool {
	c := t.Chains[r.target]
	if c == nil {
		return r.verdict == drop
	}
	for _, inner := range c.rules {
		switch {
		case inner.verdict == drop && inner.dependsOnlyOn():
			return true
		case inner.verdict == drop && inner.dependsOnlyOn(family, protocol):
		case inner.verdict != proceed && inner.verdict != logOnly && !inner.isProas():
			return false
		}
	}
	return false
}

// dependsOnlyOn reports whether no other fields decide if the rule matches a new connection.
func (r rule) dependsOnlyOn(fields ...field) bool {
	other := func(m match) bool { return !slices.Contains(fields, m.field) }
	return r.matchesNew() && !r.opaque && !r.tagged && !slices.ContainsFunc(r.matches, other)
}
