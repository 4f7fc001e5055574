package firewall

import (
	"bytes"
	"slices"
	"strings"

	"github.com/google/nftables"

	"github.com/proa-project/proa/internal/network/nft"
)

// TrustedZone is built into firewalld and accepts everything, like the zone that Docker creates for its bridges.
const TrustedZone = "trusted"

// GuardHost adds chains to a table of Bans that keep TrustedZone from opening the host's own ports.
//
// The cluster's links are in that zone only for their forwarded packets. Their connections to the host pass a copy of
// firewalld's input chains in which the links have no zone, unless they have nft.AcceptMark. A link that the administrator
// has put into another zone is left to that zone. A trailing * in its name matches any suffix.
func GuardHost(result *nft.Table, f *nft.Family, tables []Table, links []string) {
	i := slices.IndexFunc(tables, func(t Table) bool { return t.ID.Name == FirewalldTable })
	if i < 0 {
		return
	}
	links = slices.DeleteFunc(slices.Clone(links), tables[i].hasOtherZone)
	zoneless := tables[i].withoutLinks(links)

	for _, c := range zoneless.inputChains(f) {
		copies := copier{from: zoneless, family: f, to: nft.NewChange(result.ID), id: nft.Hash(TrustedZone, c.Name)}
		enter := nft.Goto(copies.policyChain(c)).Do()

		// This priority follows the chains that set the mark.
		hook := nft.Hook{Type: nftables.ChainTypeFilter, Number: *nftables.ChainHookInput, Priority: *nftables.ChainPriorityFilter}
		guard := nft.Chain{Name: "cluster-" + copies.id, Hook: &hook}
		for _, link := range links {
			guard.Rules = append(guard.Rules, nft.Rule{nft.FromLink(link), nft.Unmarked(nft.AcceptMark), nft.FirstPacket(), enter})
		}
		if copies.to.PutChain(guard); copies.drops {
			result.Apply(copies.to)
		}
	}
}

// hasOtherZone reports whether firewalld has the link in a zone other than TrustedZone.
func (t Table) hasOtherZone(link string) bool {
	for _, c := range t.Chains {
		for _, r := range c.rules {
			zone, ok := strings.CutPrefix(r.target, "filter_IN_")
			if ok && zone != TrustedZone && !strings.HasPrefix(zone, "policy_") && r.namesLink(link) {
				return true
			}
		}
	}
	return false
}

// withoutLinks returns the table without the rules for those links.
func (t Table) withoutLinks(links []string) Table {
	chains := map[string]*Chain{}
	for name, c := range t.Chains {
		rest := *c
		rest.rules = slices.DeleteFunc(slices.Clone(c.rules), func(r rule) bool { return slices.ContainsFunc(links, r.namesLink) })
		chains[name] = &rest
	}
	t.Chains = chains
	return t
}

// namesLink reports whether the rule is for exactly that input link, or that pattern.
func (r rule) namesLink(link string) bool {
	isLink := func(s span) bool { return string(bytes.TrimRight(s.first, "\x00")) == strings.TrimSuffix(link, "*") }
	return slices.ContainsFunc(r.matches, func(m match) bool {
		return m.field == inName && !m.negated && slices.ContainsFunc(m.spans, isLink)
	})
}
