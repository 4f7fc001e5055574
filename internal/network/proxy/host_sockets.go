package proxy

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/network/nft"
)

// HostSocket is an address and port of this host at which a Service's endpoint gets packets that this node has not
// translated. Other nodes send those, and so do the clients of a load balancer that has left its port to the endpoint.
type HostSocket struct {
	At       netip.AddrPort
	Protocol v1.Protocol
	// Published is set if it stands in for a public load balancer. Otherwise it is only for the cluster.
	Published bool
}

func (s HostSocket) set() string {
	if s.Published {
		return nft.PublishedSockets
	}
	return nft.EndpointSockets
}

func (s HostSocket) element() nft.Element {
	return nft.Element{Key: nft.Key(s.At.Addr(), protocolNumber(s.Protocol), s.At.Port())}
}

// addHostSockets records the sockets of a Service's port. served are the port's external frontends that have rules.
func (c *compiler) addHostSockets(p *v1.ServicePort, all endpoints, served map[Frontend]Action) {
	standsIn := false
	for _, e := range all {
		onHost := c.isNodeAddress(e.at.Addr()) || slices.Contains(c.node.InternalIPs, e.at.Addr())
		if onHost && (e.ready || e.serving) {
			c.HostSockets = append(c.HostSockets, HostSocket{At: e.at, Protocol: p.Protocol})
			standsIn = standsIn || int32(e.at.Port()) == p.Port
		}
	}

	// The endpoint does not apply loadBalancerSourceRanges.
	isPublic := c.node.Public && usesNodeAddresses(c.service) && c.firewall == "" && slices.ContainsFunc(c.balancers, c.isNodeAddress)
	// Without a selector, the endpoint may be a process of the host, which stays behind the firewall.
	if !standsIn || !isPublic || len(c.service.Spec.Selector) == 0 {
		return
	}
	for _, addr := range c.inFamily(c.node.withFloating()) {
		at := c.frontend(LoadBalancerPort, addr, p, p.Port)
		if _, hasRules := served[at]; !hasRules && c.node.checkExternal(at) == nil {
			c.HostSockets = append(c.HostSockets, HostSocket{netip.AddrPortFrom(addr, at.Port), p.Protocol, true})
		}
	}
}

// addHostSocketChain adds the chain that marks the packets to those sockets. The pod network and the tunnels add
// the marks for their own senders to the packets with nft.EndpointMark.
func (m *model) addHostSocketChain() {
	key := []nftables.SetDatatype{m.family.Address, nftables.TypeInetProto, nftables.TypeInetService}
	m.change.PutSet(nft.Set{Name: nft.EndpointSockets, Key: key})
	m.change.PutSet(nft.Set{Name: nft.PublishedSockets, Key: key})

	m.change.PutSet(nft.Set{Name: nft.OtherNodes, Key: key[:1]})
	fromNode := nft.InSet(nft.OtherNodes, m.family.Saddr())
	m.change.PutChain(nft.ExemptChain(nft.Rule{fromNode, nft.SetMark(nft.ExemptMark)}))

	socket := []nft.Field{m.family.Daddr(), nft.Protocol, nft.Dport}
	m.base("host_sockets", nftables.ChainTypeFilter, nftables.ChainHookInput, nft.InboundPriority, []nft.Rule{
		{nft.InSet(nft.EndpointSockets, socket...), nft.SetMark(nft.EndpointMark), fromNode, nft.SetMark(nft.OutsideMark)},
		{nft.InSet(nft.PublishedSockets, socket...), nft.SetMark(nft.OutsideMark)},
	})
}

// otherHosts returns the InternalIPs of the other nodes that are addresses of their hosts.
func otherHosts(nodes []*v1.Node, self Node) map[netip.Addr]bool {
	addrs := map[netip.Addr]bool{}
	for _, n := range nodes {
		for _, a := range nodeOf(n).InternalIPs {
			if n.Name != self.Name && a.IsGlobalUnicast() && !self.Protected.isPodAddress(a) {
				addrs[a] = true
			}
		}
	}
	return addrs
}

// setOtherHosts replaces the elements of nft.OtherNodes.
func (m *model) setOtherHosts(addrs map[netip.Addr]bool) {
	for a := range m.otherHosts {
		if m.family.Has(a) && !addrs[a] {
			m.change.DeleteElement(nft.OtherNodes, nft.Element{Key: nft.Key(a)})
		}
	}
	for a := range addrs {
		if m.family.Has(a) && !m.otherHosts[a] {
			m.change.PutElement(nft.OtherNodes, nft.Element{Key: nft.Key(a)})
		}
	}
	m.otherHosts = addrs
}
