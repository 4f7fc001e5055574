package podnet

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/nft"
)

// PacketFilter keeps the desired rules installed in the kernel.
type PacketFilter interface {
	Apply(...*nft.Change) error
}

// Names of the sets in the table.
const (
	hostPorts     = "host_ports"       // maps (protocol, host port) to (pod IP, pod port)
	hostPortsByIP = "host_ports_by_ip" // maps (host IP, protocol, host port) to (pod IP, pod port)
	hairpin       = "hairpin"          // pods with host ports, which may reach themselves through those ports
)

const dnsPort = 53

func tableID(f *nft.Family, clusterID string) nft.TableID {
	return nft.TableID{Family: f.Table, Name: "proa-" + clusterID}
}

// compileTable returns the node's table of one family for the given pods:
//
//	prerouting, output   host ports → pods
//	postrouting          masquerade traffic that leaves the cluster, traffic from
//	                     loopback clients, and hairpin traffic
//	raw                  addresses that the input link may not carry are dropped
//	tunnel_ports         pods can't send from the host's tunnel ports
//	clamp_mss            the TCP MSS is clamped to the route MTU
//	exempt               connections that a firewall's default spares are marked
//	accept_…             packets that other firewalls must let through are marked
//	unknown_…            packets to unassigned cluster addresses or Service ports
//	                     are rejected
func compileTable(c Config, s Subnet, pods map[string]attachment) (*nft.Table, error) {
	f := s.family()
	change := nft.NewChange(tableID(f, c.ClusterID))
	address, protocol, port := f.Address, nftables.TypeInetProto, nftables.TypeInetService
	target := []nftables.SetDatatype{address, port}
	change.PutSet(nft.Set{Name: hostPorts, Key: []nftables.SetDatatype{protocol, port}, Value: target})
	change.PutSet(nft.Set{Name: hostPortsByIP, Key: []nftables.SetDatatype{address, protocol, port}, Value: target})
	change.PutSet(nft.Set{Name: hairpin, Key: []nftables.SetDatatype{address, address}})
	putChains(change, c, s)
	for _, a := range pods {
		elements, err := hostPortElements(f, a)
		if err != nil {
			return nil, err
		}
		for set, all := range elements {
			for _, e := range all {
				change.PutElement(set, e)
			}
		}
	}
	table := nft.NewTable(change.Table)
	table.Apply(change)
	return table, nil
}

// putChains adds all chains to a change, with the set that depends on the Config.
func putChains(change *nft.Change, c Config, s Subnet) {
	if members, elements := c.Links.memberSet(s.family()); len(elements) > 0 {
		change.PutSet(members, elements...)
	}
	for _, chain := range slices.Concat(arrivalChains(c, s), tunnelPortChains(s), natChains(c, s), acceptChains(c, s), rejectChains(c, s)) {
		change.PutChain(chain)
	}
}

func base(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority *nftables.ChainPriority, rules ...nft.Rule) nft.Chain {
	return nft.Chain{Name: name, Hook: &nft.Hook{Type: kind, Number: *hook, Priority: *priority}, Rules: rules}
}

func natChains(c Config, s Subnet) []nft.Chain {
	f := s.family()
	saddr, daddr := f.Saddr(), f.Daddr()
	toPods := []nft.Rule{
		{f.ToReachableNode(), f.DNAT(hostPortsByIP, daddr, nft.Protocol, nft.Dport)},
		// The host's resolver keeps its loopback address, at which the host and the cluster's DNS query it.
		{daddr.In(f.Loopback), nft.Dport.Between(dnsPort, dnsPort), nft.Return.Do()},
		{f.ToReachableNode(), f.DNAT(hostPorts, nft.Protocol, nft.Dport)},
	}
	afterServices := nftables.ChainPriorityRef(*nftables.ChainPriorityNATDest + 1) // as in portowner.Precedence
	return []nft.Chain{
		exemptChain(c),
		base("prerouting", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, afterServices, toPods...),
		base("output", nftables.ChainTypeNAT, nftables.ChainHookOutput, afterServices, toPods...),
		base("postrouting", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource,
			nft.Rule{nft.InSet(hairpin, saddr, daddr), nft.Masquerade()},
			nft.Rule{saddr.In(f.Loopback), nft.DestinationTranslated(), nft.Masquerade()},
			slices.Concat(nft.Rule{saddr.In(s.Pods)}, s.outsideCluster(daddr), nft.Rule{nft.Masquerade()})),
	}
}

// exemptChain returns the chain that marks the connections of this host's guests, and those to published ports.
func exemptChain(c Config) nft.Chain {
	exempt := nft.SetMark(nft.ExemptMark)
	rules := fromAny(slices.Concat(loopbackLinks, c.Links.Guests), exempt)
	for _, p := range c.Published {
		protocol, port := nft.Protocol.Is(protocols[p.Protocol]), nft.Dport.Between(p.HostPort, p.HostPort)
		rules = append(rules, nft.Rule{protocol, port, nft.ToThisNode(), exempt})
	}
	return nft.ExemptChain(rules...)
}

// clampChain returns the chain for SYN packets that clamps the MSS of pods' TCP connections to the MTU of the routes in
// both directions. Many networks drop larger packets without the ICMP error that path MTU discovery needs.
func clampChain(s Subnet) nft.Chain {
	f, clamp := s.family(), nft.Rule{nft.ClampMSS(), nft.Return.Do()}
	return nft.Chain{Name: "clamp_mss", Rules: append(s.inCluster(f.Saddr(), clamp...), s.inCluster(f.Daddr(), clamp...)...)}
}

// acceptChains returns the chains that mark pod traffic, so that the host's other firewalls accept it. Traffic from a pod
// to the node itself is marked only if it is a reply, or goes to a Service, to a Service's endpoint or to a control plane port.
func acceptChains(c Config, s Subnet) []nft.Chain {
	f := s.family()
	saddr, accept := f.Saddr(), nft.SetMark(nft.AcceptMark)
	input := slices.Concat(
		// The copy of the input chains judges these by the port that the client has used, so the originals must not.
		[]nft.Rule{
			{nft.Marked(nft.ExposedMark), nft.MarkConnection(nft.ExposedMark)},
			{nft.ConnectionMarked(nft.ExposedMark), nft.FromClient(), nft.SetMark(nft.ExposedMark | nft.AcceptMark)},
		},
		s.inCluster(saddr, nft.Established(), accept),
		s.inCluster(saddr, nft.DestinationTranslated(), accept),
		s.inCluster(saddr, nft.Marked(nft.EndpointMark), accept))
	for _, port := range c.NodePorts {
		for _, to := range listenMatches(c, s) {
			rule := slices.Concat(to, nft.Rule{nft.Protocol.Is(unix.IPPROTO_TCP), nft.Dport.Between(port, port), accept})
			input = append(input, s.inCluster(saddr, rule...)...)
		}
	}

	inbound := base("accept_inbound", nftables.ChainTypeFilter, nftables.ChainHookForward, nftables.ChainPriorityRef(nft.InboundPriority),
		inboundRules(s)...)
	clamp := clampChain(s) // shares a base chain, because each of them costs every packet
	forward := append([]nft.Rule{{nft.TCPSyn(), nft.Jump(clamp.Name).Do()}}, forwardRules(s)...)
	mangle := nftables.ChainPriorityMangle
	return append(inbound.OnlyFor(s.outsideCluster(saddr)...), clamp,
		base("accept_forward", nftables.ChainTypeFilter, nftables.ChainHookForward, mangle, forward...),
		base("accept_input", nftables.ChainTypeFilter, nftables.ChainHookInput, mangle, input...),
		base("accept_output", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityRef(nft.OutputPriority),
			outputRules(s)...))
}

// outputRules marks the host's packets to pods and Services. A Service's endpoint may be on another host.
func outputRules(s Subnet) []nft.Rule {
	f := s.family()
	rules := s.inCluster(f.Daddr(), nft.SetMark(nft.AcceptMark))
	for _, r := range s.allRanges() {
		rules = append(rules, nft.Rule{nft.DestinationTranslated(), f.OriginalDaddr().In(r), nft.SetMark(nft.OutsideMark)})
	}
	return rules
}

// listenMatches returns alternative matches for the destinations at which proa listens on Config.NodePorts.
func listenMatches(c Config, s Subnet) (matches []nft.Rule) {
	if !c.Bind.IsValid() {
		return []nft.Rule{nil} // all of the host's addresses
	}
	for _, addr := range []netip.Addr{s.node(), c.Bind} {
		if s.family().Has(addr) {
			matches = append(matches, nft.Rule{s.family().Daddr().In(netip.PrefixFrom(addr, addr.BitLen()))})
		}
	}
	return matches
}

// inboundRules is for packets from outside the cluster. It marks those to host ports and to the external addresses of Services.
// Firewalls are not opened to the admitted links' packets to the cluster's own addresses.
func inboundRules(s Subnet) []nft.Rule {
	f := s.family()
	published := append(nft.Rule{nft.DestinationTranslated(), nft.FromClient()}, s.outsideCluster(f.OriginalDaddr())...)
	if s.Service.IsValid() {
		published = append(published, f.OriginalDaddr().NotIn(s.Service))
	}
	toPods := s.inCluster(f.Daddr(), append(published, nft.SetMark(nft.OutsideMark|nft.ExposedMark), nft.Return.Do())...)

	// Only the Service's rules know a connection to an endpoint on another host, and they see only its first packet.
	return append(toPods,
		append(s.outsideCluster(f.Daddr()), nft.Marked(nft.ExposedMark), nft.MarkConnection(nft.ExposedMark)),
		nft.Rule{nft.ConnectionMarked(nft.ExposedMark), nft.SetMark(nft.OutsideMark), nft.FromClient(), nft.SetMark(nft.ExposedMark)})
}

// forwardRules marks the packets between pods, those from pods to the outside, and the replies.
func forwardRules(s Subnet) (rules []nft.Rule) {
	saddr, daddr, outside := s.family().Saddr(), s.family().Daddr(), nft.SetMark(nft.OutsideMark)
	for _, to := range s.clusters() {
		rules = append(rules, s.inCluster(saddr, daddr.In(to), nft.SetMark(nft.AcceptMark), nft.Accept.Do())...)
	}
	return slices.Concat(rules, s.inCluster(saddr, outside), s.inCluster(daddr, nft.Established(), outside))
}

// rejectChains returns the chains that reject packets to unassigned cluster addresses. Such packets are recognized by
// their output interface, the empty bridge that addNodeLink creates.
func rejectChains(c Config, s Subnet) (chains []nft.Chain) {
	f, unused := s.family(), nft.ToLink(nodeLinkName(c.ClusterID))
	// Accept DNATed packets first. In the output hook, they have not been rerouted to their new destination yet, so the
	// rules below would reject them based on a stale output interface.
	rules := []nft.Rule{{nft.DestinationTranslated(), nft.Accept.Do()}}
	if s.Service.IsValid() { // reject Service IPs and ports that no Service uses
		rules = append(rules, nft.Rule{f.Daddr().In(s.Service), f.Reject(nft.PortUnreachable)})
	}
	rules = append(rules, nft.Rule{f.Reject(nft.HostUnreachable)})
	for name, hook := range map[string]*nftables.ChainHook{"unknown_forward": nftables.ChainHookForward, "unknown_output": nftables.ChainHookOutput} {
		chains = append(chains, base(name, nftables.ChainTypeFilter, hook, nftables.ChainPriorityFilter, rules...).OnlyFor(unused)...)
	}
	return chains
}

// hostPortElements returns the nftables elements for a pod's host ports in one IP family, keyed by set name.
func hostPortElements(f *nft.Family, a attachment) (map[string][]nft.Element, error) {
	elements := map[string][]nft.Element{}
	addr, ok := a.addrIn(f)
	if !ok {
		return elements, nil
	}
	for _, p := range a.HostPorts {
		if p.HostIP.IsValid() && !f.Has(p.HostIP) {
			continue
		}
		protocol, ok := protocols[p.Protocol]
		if !ok {
			return nil, fmt.Errorf("host port %d: protocol %q: want tcp, udp or sctp", p.HostPort, p.Protocol)
		}
		e := nft.Element{Key: nft.Key(protocol, p.HostPort), Value: nft.Key(addr, p.ContainerPort)}
		set := hostPorts
		if p.HostIP.IsValid() && !p.HostIP.IsUnspecified() {
			e.Key, set = nft.Key(p.HostIP)+e.Key, hostPortsByIP
		}
		elements[set] = append(elements[set], e)
	}
	if len(elements) > 0 {
		elements[hairpin] = []nft.Element{{Key: nft.Key(addr, addr)}}
	}
	return elements, nil
}

var protocols = map[string]uint8{"tcp": unix.IPPROTO_TCP, "udp": unix.IPPROTO_UDP, "sctp": unix.IPPROTO_SCTP}
