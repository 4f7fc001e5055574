package proxy

import (
	"net/netip"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/network/conntrack"
	"github.com/proa-project/proa/internal/network/nft"
)

// deleteStaleFlows deletes UDP conntrack entries that point to a removed endpoint. It checks only changed frontends.
// After a failure, the next call retries.
func (m *model) deleteStaleFlows() error {
	if len(m.changedUDP) == 0 {
		return nil
	}
	endpoints := map[Frontend]map[netip.AddrPort]bool{}
	for at := range m.changedUDP {
		endpoints[at] = m.endpointsOf(m.actions[at])
	}
	err := conntrack.DeleteUDP(m.family == nft.IPv6, func(f conntrack.Flow) bool {
		at, found := m.frontendOf(f, endpoints)
		return found && !endpoints[at][f.Answer]
	})
	if err == nil {
		clear(m.changedUDP)
	}
	return err
}

// frontendOf returns the Service address and port that a conntrack flow was sent to. It considers only the keys of the
// given map, and returns false if none matches.
func (m *model) frontendOf(f conntrack.Flow, changed map[Frontend]map[netip.AddrPort]bool) (at Frontend, found bool) {
	at = Frontend{OneAddress, f.To.Addr(), v1.ProtocolUDP, f.To.Port()}
	if _, found = changed[at]; found || !f.ToNode {
		return at, found
	}
	at.Addr = unspecified(m.family)
	for _, at.Kind = range []FrontendKind{NodePort, LoadBalancerPort} {
		if _, found = changed[at]; found {
			return at, true
		}
	}
	return at, false
}

func (m *model) endpointsOf(a Action) map[netip.AddrPort]bool {
	all := map[netip.AddrPort]bool{}
	for _, name := range []string{a.Pool, a.InternalPool} {
		for _, e := range m.pools[name].Endpoints {
			all[e] = true
		}
	}
	return all
}

func unspecified(f *nft.Family) netip.Addr {
	if f == nft.IPv4 {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}
