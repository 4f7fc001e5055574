package podnet

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/moby/sys/userns"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/nft"
)

// tunnelPortChains returns the chains that drop a pod's packet if masquerading has given it a tunnel port as its source.
// The tunnel packets of the host that it was sent to would count as replies, and be delivered to the pod.
func tunnelPortChains(s Subnet) []nft.Chain {
	f := s.family()
	udp, afterNAT := nft.Protocol.Is(unix.IPPROTO_UDP), nftables.ChainPriorityRef(*nftables.ChainPriorityNATSource+1)
	tunnelPorts := base("tunnel_ports", nftables.ChainTypeFilter, nftables.ChainHookPostrouting, afterNAT,
		s.inCluster(f.OriginalSaddr(), nft.Sport.Between(tunnelPort, wireguardPort), nft.FromClient(), nft.Drop.Do())...)
	return tunnelPorts.OnlyFor(append(s.outsideCluster(f.Saddr()), udp)...)
}

// Names of the nftables sets that filter tunnel traffic between nodes.
const (
	tunnelPeers    = nft.TunnelPeers   // host addresses of other nodes
	plaintextPeers = "plaintext_peers" // peers that may send unencrypted VXLAN
)

// table returns the tunnel's nftables rules for one IP family. VXLAN has no authentication, so the rules drop a VXLAN
// packet in these cases:
//   - The sender is not a peer node, or is a peer that should use WireGuard.
//   - The inner source address belongs to a pod on this node or on a WireGuard peer.
//   - The packet was DNATed by a Service, or is being forwarded for a sender that is not a peer. A pod could have
//     forged such a packet, and masquerading would give it this host's trusted source address.
//
// Pings pass from and to any address, because they are how a peer's address is found.
//
// These rules have their own table, because the node's main table is replaced on restart. A separate table keeps the
// old rules in effect until the first Sync.
func (t *Tunnel) table(f *nft.Family, peers []Peer, encrypts func(Peer) bool) *nft.Table {
	change := nft.NewChange(nft.TableID{Family: f.Table, Name: "proa-tunnel-" + t.clusterID})
	change.PutSet(nft.Set{Name: tunnelPeers, Key: []nftables.SetDatatype{f.Address}})
	change.PutSet(nft.Set{Name: plaintextPeers, Key: []nftables.SetDatatype{f.Address}})
	protected := slices.Clone(t.pods)
	for _, p := range peers {
		if encrypts(p) {
			protected = append(protected, p.Ranges()...)
		}
		for _, a := range slices.DeleteFunc(p.senders(), func(a netip.Addr) bool { return !f.Has(a) }) {
			host := nft.Element{Key: nft.Key(a)}
			change.PutElement(tunnelPeers, host)
			if !encrypts(p) {
				change.PutElement(plaintextPeers, host)
			}
		}
	}
	sources, elements := f.RangeSet("protected-", nft.RangesOf(f.Only(protected)))
	change.PutSet(sources, elements...)

	udp, ports := nft.Protocol.Is(unix.IPPROTO_UDP), nft.Dport.Between(tunnelPort, wireguardPort)
	vxlan := nft.Rule{udp, nft.Dport.Between(tunnelPort, tunnelPort), nft.VXLANNetwork(t.vni)}
	drop, accept := nft.Drop.Do(), nft.SetMark(nft.OutsideMark)
	chain := func(name string, hook *nftables.ChainHook, rules ...nft.Rule) {
		change.PutChain(base(name, nftables.ChainTypeFilter, hook, nftables.ChainPriorityMangle, rules...))
	}
	chain("prerouting", nftables.ChainHookPrerouting, nft.Rule{nft.FromLinks(t.name), nft.InSet(sources.Name, f.Saddr()), drop})
	change.PutChain(nft.ExemptChain(nft.Rule{nft.InSet(tunnelPeers, f.Saddr()), nft.SetMark(nft.ExemptMark)}))
	translated := slices.Concat(vxlan, nft.Rule{nft.DestinationTranslated(), drop})
	pings := nft.Rule{udp, nft.Dport.Between(tunnelPort, tunnelPort), nft.VXLANNetwork(t.pingNetwork())}
	chain("input", nftables.ChainHookInput, append(slices.Concat(t.acceptInside(pings), t.dropUnbound(f, vxlan, pings)), translated,
		slices.Concat(vxlan, nft.Rule{nft.NotInSet(plaintextPeers, f.Saddr()), drop}),
		nft.Rule{udp, ports, nft.InSet(tunnelPeers, f.Saddr()), accept},
		nft.Rule{nft.Marked(nft.EndpointMark), nft.InSet(tunnelPeers, f.Saddr()), accept}, // a Service leads here from that node
		slices.Concat(pings, nft.Rule{accept}))...)
	chain("forward", nftables.ChainHookForward, translated, slices.Concat(vxlan, nft.Rule{nft.NotInSet(tunnelPeers, f.Saddr()), drop}))
	fromPorts := nft.Sport.Between(tunnelPort, wireguardPort) // a NAT may have changed the peer's
	chain("output", nftables.ChainHookOutput, nft.Rule{udp, ports, nft.InSet(tunnelPeers, f.Daddr()), accept},
		nft.Rule{udp, fromPorts, nft.InSet(tunnelPeers, f.Daddr()), accept},
		nft.Rule{udp, fromPorts, nft.VXLANNetwork(t.pingNetwork()), accept})
	if !userns.RunningInUserNS() { // where some kernels forbid it to change packets
		change.PutChain(base("source_port", nftables.ChainTypeFilter, nftables.ChainHookOutput, nftables.ChainPriorityRaw, t.oneSourcePort()))
	}
	table := nft.NewTable(change.Table)
	table.Apply(change)
	return table
}

// acceptInside returns the rules that treat pings through the tunnel like pod traffic, whose path they test.
func (t *Tunnel) acceptInside(pings nft.Rule) (rules []nft.Rule) {
	for _, link := range []string{t.name, t.wireguard.name} {
		rules = append(rules, slices.Concat(pings, nft.Rule{nft.FromLinks(link), nft.SetMark(nft.AcceptMark), nft.Accept.Do()}))
	}
	return rules
}

// oneSourcePort returns the rule that makes all VXLAN packets leave from tunnelPort. A link's source ports are a range of
// at least two, of which only older kernels never use the last.
//
// The UDP checksum may be complete or left to the NIC, and nftables cannot tell which. So the rule keeps it valid either
// way: it adds to the inner source MAC address, which no receiver uses, what it subtracts from the port.
func (t *Tunnel) oneSourcePort() nft.Rule {
	const portAt, flagsAt, innerSourceAt, validVNI = 0, 8, 22, 0x0800
	return nft.Rule{
		nft.Protocol.Is(unix.IPPROTO_UDP), nft.Sport.Between(tunnelPort+1, tunnelPort+1),
		nft.TransportWord(flagsAt).Between(validVNI, validVNI), nft.VXLANNetwork(t.vni),
		nft.SetTransportWord(portAt, tunnelPort),
		nft.SetTransportWord(innerSourceAt, binary.BigEndian.Uint16(hardwareAddr(t.own[0]))+1),
	}
}

// dropUnbound returns the rules that drop new flows of the tunnel to addresses other than t.Bind. The kernel's tunnel
// sockets cannot be bound to one address.
func (t *Tunnel) dropUnbound(f *nft.Family, vxlan, pings nft.Rule) (rules []nft.Rule) {
	if !t.Bind.IsValid() {
		return nil
	}
	elsewhere := nft.Rule{nft.NewConnection(), nft.Drop.Do()}
	if f.Has(t.Bind) {
		elsewhere = slices.Insert(elsewhere, 0, f.Daddr().NotIn(netip.PrefixFrom(t.Bind, t.Bind.BitLen())))
	}
	wireguard := nft.Rule{nft.Protocol.Is(unix.IPPROTO_UDP), nft.Dport.Between(wireguardPort, wireguardPort)}
	for _, match := range []nft.Rule{vxlan, pings, wireguard} {
		rules = append(rules, slices.Concat(match, elsewhere))
	}
	return rules
}

// guard installs the nftables rules that filter tunnel traffic for the given peers. It skips an IP family that is
// unused by both pods and hosts, unless that family already has a table to update.
func (t *Tunnel) guard(peers []Peer) error {
	var changes []*nft.Change
	for _, f := range []*nft.Family{nft.IPv4, nft.IPv6} {
		old := t.tables[f]
		if _, own := t.ownIn(f); old == nil && !own && len(hostsIn(f, peers)) == 0 {
			continue
		}
		now := t.table(f, peers, t.encrypts)
		if t.tables[f] = now; old == nil {
			old = nft.NewTable(now.ID)
		}
		changes = append(changes, now.Replace(old))
	}
	return t.filter.Apply(changes...)
}

// encrypts reports whether traffic from the peer must arrive over WireGuard.
func (t *Tunnel) encrypts(p Peer) bool { return t.mustEncrypt(p) || t.wireguard.settled(p) }
