// Package firewall models the rules of a host's other firewalls, whether in nftables or in legacy ip_tables, and
// decides how a cluster fits in with them. It changes nothing.
//
//	Read, ParseLegacy ─▶ Table ─▶ Plan: where the cluster's accept rules belong
//	                           └▶ Lists.Inputs ─▶ Bans: the input rules that must also guard pods
//	                                           └▶ Judge: whether those rules close a port
//
// The model knows a fixed list of conditions. A rule with any other fails closed; see effectOf and ADR 45.
package firewall

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/proa-project/proa/internal/network/nft"
)

// Table is a table that proa did not create.
type Table struct {
	ID     nft.TableID
	Chains map[string]*Chain
	legacy bool // it is in ip_tables
	opened bool // it has accept rules of a cluster; set by Lists.Inputs
}

// Chain is a chain of a Table.
type Chain struct {
	Name       string
	Hook       *nft.Hook // nil unless it is a base chain
	PolicyDrop bool
	rules      []rule
}

// Filters reports whether c is a base chain that filters input, forwarded or output packets.
func (c *Chain) Filters() bool {
	return c.filtersAt(nftables.ChainHookInput) || c.filtersAt(nftables.ChainHookForward) || c.filtersAt(nftables.ChainHookOutput)
}

func (c *Chain) filtersAt(hook *nftables.ChainHook) bool {
	return c.Hook != nil && c.Hook.Type == nftables.ChainTypeFilter && c.Hook.Number == *hook
}

type rule struct {
	handle  uint64 // in ip_tables, the rule's number in its chain
	comment string
	matches []match
	// states has the conntrack states that the rule matches, as nftables' bits. 0 means all.
	states uint32
	// opaque is set if the rule has conditions that are not modelled.
	opaque bool
	// tagged is set if the rule matches only packets that this host has marked.
	tagged  bool
	verdict verdict
	target  string // the chain of a jump or goTo
}

type verdict int

const (
	proceed verdict = iota
	logOnly
	accept
	drop        // or reject
	zoneDefault // the drop that ends a zone of firewalld; see markZones
	handOver    // to a program, or to a target that we do not know
	back        // return
	jump
	goTo
)

type field int

const (
	unknown field = iota
	family
	source
	destination
	protocol
	port // the destination port
	inName
	inIndex
	outLink
	rate     // a rate limit for all clients together; it has no spans
	constant // the same for every connection to this host; see rule.require

	// The fields from here on exist only while a rule is decoded.
	state       // becomes rule.states
	tcpFlags    // becomes rule.states or rule.opaque
	tag         // becomes rule.tagged
	status      // becomes a constant or rule.tagged
	addressType // of the destination; becomes a constant
	packetType  // becomes a constant
	bothPorts   // becomes port and rule.opaque
)

// match compares a field with a list of alternatives.
type match struct {
	field   field
	negated bool
	spans   []span
	list    *listID // if set, Lists fills spans
}

// span is a range of values in the kernel's encoding, both ends included. A link name without a final NUL is a prefix.
type span struct{ first, last []byte }

func exactly(value ...byte) span { return span{value, value} }

// contains reports whether a value is in one of the spans. A span that is shorter than the value is a prefix.
func contains(spans []span, value []byte) bool {
	return value != nil && slices.ContainsFunc(spans, func(s span) bool {
		compared := value[:min(len(value), len(s.first))]
		return bytes.Compare(s.first, compared) <= 0 && bytes.Compare(compared, s.last) <= 0
	})
}

func portSpan(first, last uint16) span {
	return span{[]byte{byte(first >> 8), byte(first)}, []byte{byte(last >> 8), byte(last)}}
}

func prefixSpan(p netip.Prefix) span {
	r := nft.RangeOf(p)
	return span{r.First.AsSlice(), r.Last.AsSlice()}
}

func (r *rule) add(f field, negated bool, spans ...span) {
	r.matches = append(r.matches, match{field: f, negated: negated, spans: spans})
}

// require adds a condition that is met either by all connections to a plain listener of this host, or by none.
func (r *rule) require(met bool) { r.add(constant, met) }

func (r *rule) addList(f field, negated bool, id listID) {
	r.matches = append(r.matches, match{field: f, negated: negated, list: &id})
}

func (r *rule) setStates(bits uint32, negated bool) {
	if negated {
		bits = ^bits
	}
	if r.states != 0 {
		bits = cmp.Or(bits&r.states, expr.CtStateBitINVALID) // 0 would mean all states
	}
	r.states = bits
}

// setFlags adds a condition on TCP flags. The model knows only whether it selects the segment that opens a connection.
func (r *rule) setFlags(mask, value byte, negated bool) {
	const syn, ack = 0x02, 0x10
	matches := func(flags byte) bool { return (flags&mask == value) != negated }
	switch {
	case !matches(syn):
		r.setStates(expr.CtStateBitNEW, true)
		r.opaque = true
	case !matches(ack):
		r.setStates(expr.CtStateBitNEW, false)
	default:
		r.opaque = true
	}
}

func (r rule) matchesNew() bool { return r.states == 0 || r.states&expr.CtStateBitNEW != 0 }

// names reports whether the rule has a condition on one of the fields.
func (r rule) names(fields ...field) bool {
	return slices.ContainsFunc(r.matches, func(m match) bool { return slices.Contains(fields, m.field) })
}

// reaches reports whether a rule of the named chain, or of a chain that it leads to, has one of the verdicts.
func (t Table) reaches(chain string, verdicts ...verdict) bool {
	seen := map[string]bool{}
	var visit func(name string) bool
	visit = func(name string) bool {
		c := t.Chains[name]
		if c == nil || seen[name] {
			return false
		}
		seen[name] = true
		return slices.ContainsFunc(c.rules, func(r rule) bool {
			return !r.isProas() && (slices.Contains(verdicts, r.verdict) || visit(r.target))
		})
	}
	return visit(chain)
}

// CanDrop reports whether c, or a chain that it leads to, can drop or reject packets.
func (t Table) CanDrop(c *Chain) bool { return c.PolicyDrop || t.reaches(c.Name, drop) }
