package proxy

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/network/conntrack"
	"github.com/proa-project/proa/internal/network/nft"
)

// deleteStaleFlows deletes UDP conntrack entries that point to an endpoint which no longer serves. It checks only
// changed frontends. After a failure, the next call retries.
func (m *model) deleteStaleFlows() error {
	if len(m.changedUDP) == 0 {
		return nil
	}
	err := conntrack.DeleteUDP(m.family == nft.IPv6, func(f conntrack.Flow) bool {
		at, found := frontendOf(m.family, f, m.changedUDP)
		return found && !m.serves(at, f.Answer)
	})
	if err == nil {
		clear(m.changedUDP)
	}
	return err
}

// mayStrandFlows reports whether a change of a frontend's sorted endpoints can leave stale flows. Merely adding
// endpoints cannot, which saves a scan of the host's whole conntrack table for each new replica or node.
func mayStrandFlows(before, after []netip.AddrPort) bool {
	if len(before) == 0 {
		return len(after) > 0
	}
	return slices.ContainsFunc(before, func(endpoint netip.AddrPort) bool {
		_, stays := slices.BinarySearchFunc(after, endpoint, netip.AddrPort.Compare)
		return !stays
	})
}

// route is what decides, apart from its endpoints, whether a frontend's flows are stale.
type route struct {
	service               string // "" if the frontend has no rules
	hasPool, hasInnerPool bool
}

func (m *model) routeOf(at Frontend) route {
	if len(m.claims[at]) == 0 {
		return route{}
	}
	owner := m.claims[at][0]
	return route{owner.service, owner.action.Pool != "", owner.action.InternalPool != ""}
}

// frontendOf returns the Service address and port that a conntrack flow was sent to. It considers only the keys of the
// given map, and returns false if none matches.
func frontendOf[V any](family *nft.Family, f conntrack.Flow, among map[Frontend]V) (at Frontend, found bool) {
	at = Frontend{OneAddress, f.To.Addr(), v1.ProtocolUDP, f.To.Port()}
	if f.TCP {
		at.Protocol = v1.ProtocolTCP
	}
	if _, found = among[at]; found || !f.ToNode {
		return at, found
	}

	at.Kind = LoadBalancerPort
	if _, found = among[at]; found {
		return at, true
	}
	at.Kind, at.Addr = NodePort, unspecified(family)
	_, found = among[at]
	return at, found
}

// serves reports whether an endpoint still serves the Service that owns a frontend.
func (m *model) serves(at Frontend, endpoint netip.AddrPort) bool {
	if len(m.claims[at]) == 0 {
		return false
	}
	_, found := slices.BinarySearchFunc(m.services[m.claims[at][0].service].Serving[at], endpoint, netip.AddrPort.Compare)
	return found
}

func unspecified(f *nft.Family) netip.Addr {
	if f == nft.IPv4 {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}
