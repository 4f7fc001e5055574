package firewall

import (
	"bytes"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/google/nftables"

	"github.com/proa-project/proa/internal/network/nft"
)

// maxAlternatives limits the rules that one rule's lists of ports, protocols and links expand to.
const maxAlternatives = 1024

// Bans returns a table that applies input chains to connections from other hosts to pods and Services.
//
// Such a connection is addressed to this host, but DNAT turns it into forwarded traffic, which input chains never see.
// Those are the only chains that fail2ban and `ufw allow` write to. The table has a copy of them, which
// matches the address and port before DNAT. The tables must come from Lists.Inputs.
func Bans(id nft.TableID, f *nft.Family, tables []Table) *nft.Table {
	result := nft.NewTable(id)
	for i, t := range tables {
		for _, c := range t.inputChains(f) {
			copies := copier{from: t, family: f, to: nft.NewChange(id), id: nft.Hash(i, c.Name)}
			if copies.baseChain(c); copies.drops {
				result.Apply(copies.to)
			}
		}
	}
	return result
}

// inputChains returns the table's base chains that filter a family's packets to this host, sorted by name.
func (t Table) inputChains(f *nft.Family) (chains []*Chain) {
	if t.ID.Family != f.Table && t.ID.Family != nftables.TableFamilyINet {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(t.Chains)) {
		if c := t.Chains[name]; c.filtersAt(nftables.ChainHookInput) {
			chains = append(chains, c)
		}
	}
	return chains
}

// copier copies a base chain, and the chains that it leads to.
type copier struct {
	from   Table
	family *nft.Family
	to     *nft.Change
	id     string
	drops  bool // the copy can drop packets
	bans   bool // it can drop others than the first of a connection
}

// notSpared matches the packets that a firewall's default applies to.
var notSpared = nft.Rule{nft.Unmarked(nft.ExemptMark), nft.FirstPacket()}

// policyChain copies a base chain with its policy, and returns the copy's name.
func (c *copier) policyChain(original *Chain) string {
	whole := nft.Chain{Name: "policy-" + c.id, Rules: []nft.Rule{{nft.Jump(c.chain(original, path{})).Do()}}}
	if original.PolicyDrop {
		whole.Rules = append(whole.Rules, slices.Concat(notSpared, nft.Rule{nft.Drop.Do()}))
		c.drops = true
	}
	c.to.PutChain(whole)
	return whole.Name
}

func (c *copier) baseChain(original *Chain) {
	enter := nft.Rule{nft.Goto(c.policyChain(original)).Do()}
	if !c.bans {
		enter = slices.Insert(enter, 0, nft.FirstPacket())
	}
	hook := func(name string, number *nftables.ChainHook, priority nftables.ChainPriority, match ...nft.Statement) {
		c.to.PutChain(nft.Chain{
			Name:  name + "-" + c.id,
			Hook:  &nft.Hook{Type: nftables.ChainTypeFilter, Number: *number, Priority: priority},
			Rules: []nft.Rule{slices.Concat(match, enter)},
		})
	}

	// Each priority follows that of the chain that sets the mark.
	hook("forward", nftables.ChainHookForward, nft.InboundPriority+1, nft.Marked(nft.ExposedMark))
	// The original would see a connection to a hostNetwork endpoint with that endpoint's port.
	hook("input", nftables.ChainHookInput, *nftables.ChainPriorityMangle+1, nft.Marked(nft.ExposedMark), nft.NotFromLink("lo"))
}

// chain copies a chain and returns the copy's name.
func (c *copier) chain(original *Chain, before path) string {
	name := fmt.Sprintf("%.64s-%s", original.Name, nft.Hash(c.id, original.Name, before))
	if c.to.Chains[name] != nil {
		return name
	}
	c.to.PutChain(nft.Chain{Name: name})

	var rules []nft.Rule
	for _, r := range mergeSources(original.rules) {
		e := c.from.effectOf(original, r, before)
		if e.verdict == proceed {
			continue
		}
		for _, conditions := range c.conditions(r) {
			for _, ending := range c.endings(e) {
				rules = append(rules, slices.Concat(conditions, ending))
			}
		}
	}
	c.to.PutChain(nft.Chain{Name: name, Rules: rules})
	return name
}

// mergeSources joins adjacent bans of addresses, of which fail2ban writes thousands, so that they become one set.
func mergeSources(rules []rule) (merged []rule) {
	isBan := func(r rule) bool {
		plain := len(r.matches) == 1 && !r.matches[0].negated && r.matches[0].list == nil
		return plain && r.verdict == drop && r.states == 0 && r.dependsOnlyOn(source)
	}
	for i, r := range rules {
		if !isBan(r) {
			merged = append(merged, r)
			continue
		}
		if i == 0 || !isBan(rules[i-1]) {
			merged = append(merged, rule{verdict: drop, matches: []match{{field: source}}})
		}
		all := &merged[len(merged)-1].matches[0]
		all.spans = append(all.spans, r.matches[0].spans...)
	}
	return merged
}

// endings returns the ends of the consecutive rules that have an effect.
func (c *copier) endings(e effect) []nft.Rule {
	var scope nft.Rule
	if e.isDefault {
		scope = notSpared
	} else if e.guessed {
		scope = nft.Rule{nft.FirstPacket()}
	}
	do := func(v nft.VerdictTarget) []nft.Rule { return []nft.Rule{slices.Concat(scope, nft.Rule{v.Do()})} }

	switch e.verdict {
	case accept:
		return do(nft.Accept)
	case back:
		return do(nft.Return)
	case goTo:
		return do(nft.Goto(c.chain(e.target, e.path)))
	case jump:
		return do(nft.Jump(c.chain(e.target, e.path)))
	}

	c.drops = true
	c.bans = c.bans || (scope == nil && !e.path.unsure)
	if e.endsZone() {
		return append(do(nft.Drop), nft.Rule{nft.Accept.Do()})
	}
	return do(nft.Drop)
}

// conditions returns a rule's modelled conditions as disjoint alternatives.
func (c *copier) conditions(r rule) []nft.Rule {
	alternatives := []nft.Rule{nil}
	if r.states != 0 {
		alternatives[0] = nft.Rule{nft.InStates(r.states)}
	}

	for _, m := range r.matches {
		var product []nft.Rule
		for _, option := range c.options(m) {
			for _, before := range alternatives {
				product = append(product, slices.Concat(before, option))
			}
		}
		if len(product) == 0 {
			return nil // later matches may have addresses of the other family
		}
		alternatives = product
	}
	return alternatives
}

// withinLimits returns the rule without those conditions that would make its copy too large.
func (r rule) withinLimits() rule {
	const maxNegated = 16 // the kernel limits a rule to 128 expressions
	alternatives := 1
	r.matches = slices.DeleteFunc(slices.Clone(r.matches), func(m match) bool {
		switch {
		case m.field == source || m.field == destination: // several addresses become a set
		case m.negated && len(m.spans) > maxNegated, !m.negated && alternatives*len(m.spans) > maxAlternatives:
			r.opaque = true
			return true
		case !m.negated:
			alternatives *= len(m.spans)
		}
		return false
	})
	return r
}

// options returns the ways to satisfy a match.
func (c *copier) options(m match) (options []nft.Rule) {
	f := map[field]nft.Field{
		source: c.family.Saddr(), destination: c.family.OriginalDaddr(), protocol: nft.Protocol, port: nft.OriginalDport,
		inName: nft.InputName, inIndex: nft.InputIndex,
	}[m.field]
	isAddress := m.field == source || m.field == destination

	switch {
	case m.field == rate:
		return []nft.Rule{nil}
	case m.field == family || m.field == outLink || m.field == constant: // input has no output link
		isOwn := func(s span) bool { return m.field == family && bytes.Equal(s.first, []byte{byte(c.family.Table)}) }
		if slices.ContainsFunc(m.spans, isOwn) == m.negated {
			return nil
		}
		return []nft.Rule{nil}
	case isAddress && len(m.spans) > 1 && m.negated:
		return []nft.Rule{{nft.NotInSet(c.addressSet(m), f)}}
	case isAddress && len(m.spans) > 1:
		return []nft.Rule{{nft.InSet(c.addressSet(m), f)}}
	}

	for _, s := range m.spans {
		options = append(options, nft.Rule{f.InRange(s.first, s.last, m.negated)})
	}
	if m.negated {
		return []nft.Rule{slices.Concat(options...)}
	}
	return options
}

// addressSet adds a set with a match's addresses. A list of single addresses keeps its name, so that a new ban adds one
// element. A set of ranges is replaced as a whole.
func (c *copier) addressSet(m match) string {
	if m.list != nil && !slices.ContainsFunc(m.spans, func(s span) bool { return !bytes.Equal(s.first, s.last) }) {
		name := "hosts-" + nft.Hash(*m.list)
		c.to.PutSet(nft.Set{Name: name, Key: []nftables.SetDatatype{c.family.Address}})
		for _, s := range m.spans {
			c.to.PutElement(name, nft.Element{Key: string(s.first)})
		}
		return name
	}

	ranges := make([]nft.AddrRange, len(m.spans))
	for i, s := range m.spans {
		ranges[i].First, _ = netip.AddrFromSlice(s.first)
		ranges[i].Last, _ = netip.AddrFromSlice(s.last)
	}
	set, elements := c.family.RangeSet("addresses-", ranges)
	c.to.PutSet(set, elements...)
	return set.Name
}
