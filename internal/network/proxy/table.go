package proxy

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/observation"
	"github.com/proa-project/proa/internal/network/nft"
)

func tableID(f *nft.Family, clusterID string) nft.TableID {
	return nft.TableID{Family: f.Table, Name: "proa-svc-" + clusterID}
}

// Names of sets and chains.
const (
	clusterIPs      = "cluster_ips"
	hairpin         = "hairpin" // set of local endpoints, used for hairpin NAT
	rejectChain     = "refuse"  // rejects connections to services without endpoints
	ownAddressChain = "own_address"
	firewallChain   = "source_ranges"
	affinityLimit   = 65535 // maximum session affinity clients per endpoint
)

// lookup is a packet processing stage that maps a Service address and port to a verdict. It has one nftables verdict
// map per FrontendKind.
type lookup struct {
	name    string
	verdict func(Action) nft.VerdictTarget // returns the action's nftables verdict, or the zero value for none
}

var lookups = []lookup{
	{"services", Action.traffic},
	{"no_endpoints", Action.fallback},
	{"firewall", Action.filter},
}

var frontendKinds = map[FrontendKind]string{OneAddress: "", NodePort: "_node_ports", LoadBalancerPort: "_load_balancers"}

func (a Action) traffic() nft.VerdictTarget {
	if name := a.chain(); name != "" {
		return nft.Goto(name)
	}
	return nft.VerdictTarget{}
}

func (a Action) fallback() nft.VerdictTarget {
	switch a.Fallback {
	case Reject:
		return nft.Goto(rejectChain)
	case Drop:
		return nft.Drop
	}
	return nft.VerdictTarget{}
}

func (a Action) filter() nft.VerdictTarget {
	if a.Firewall == "" {
		return nft.VerdictTarget{}
	}
	return nft.Goto(a.Firewall)
}

// setFrontend writes a frontend's action into the verdict maps.
func (m *model) setFrontend(at Frontend, a Action) {
	key := nft.Key(protocolNumber(at.Protocol), at.Port)
	if at.Kind != NodePort {
		key = nft.Key(at.Addr) + key
	}
	for _, l := range lookups {
		set, e := l.name+frontendKinds[at.Kind], nft.Element{Key: key, Verdict: l.verdict(a)}
		if e.Verdict == (nft.VerdictTarget{}) {
			m.change.DeleteElement(set, e)
		} else {
			m.change.PutElement(set, e)
		}
	}
}

// addBase adds the base chains, where packets enter the table, and the sets they look up.
func (m *model) addBase() {
	f := m.family
	m.change.PutSet(nft.Set{Name: clusterIPs, Key: []nftables.SetDatatype{f.Address}})
	m.change.PutSet(nft.Set{Name: hairpin, Key: []nftables.SetDatatype{f.Address, f.Address}})
	port := []nftables.SetDatatype{nftables.TypeInetProto, nftables.TypeInetService}
	for _, l := range lookups {
		for kind, suffix := range frontendKinds {
			key := port
			if kind != NodePort {
				key = append([]nftables.SetDatatype{f.Address}, port...)
			}
			m.change.PutSet(nft.Set{Name: l.name + suffix, Key: key, Verdicts: true})
		}
	}
	m.change.PutChain(nft.Chain{Name: rejectChain, Rules: []nft.Rule{
		{nft.Protocol.Is(unix.IPPROTO_TCP), nft.ResetTCP()},
		{f.Reject(nft.PortUnreachable)},
	}})
	m.addNATChains()
	m.addHostSocketChain()
	m.change.PutChain(nft.Chain{Name: firewallChain, Rules: m.rulesOf("firewall")})

	// Exempt packets that were already DNATed to an endpoint. Otherwise they could be rejected if another Service,
	// which has no endpoints, lists the new destination as its external IP.
	noEndpoints := append([]nft.Rule{{nft.DestinationTranslated(), nft.Return.Do()}}, m.rulesOf("no_endpoints")...)
	for name, hook := range map[string]*nftables.ChainHook{
		"forward": nftables.ChainHookForward, "input": nftables.ChainHookInput, "output": nftables.ChainHookOutput,
	} {
		// Use an early priority, so that this chain runs before the pod network's rule that rejects traffic to
		// unassigned IPs.
		chain := nft.Chain{Name: "refuse_" + name, Rules: slices.Clone(noEndpoints)}
		m.change.PutChain(chain)
		m.filterNew("no_endpoints_"+name, hook, *nftables.ChainPriorityFilter-10, chain.Name)
	}
}

// filterNew adds a base chain that sends new connections to a chain. Packets of other connections pass a single rule.
func (m *model) filterNew(name string, hook *nftables.ChainHook, priority nftables.ChainPriority, chain string) {
	m.base(name, nftables.ChainTypeFilter, hook, priority, []nft.Rule{{nft.NewConnection(), nft.Goto(chain).Do()}})
}

// bindNodePorts serves node ports only at the given addresses, unless they are nil. It must be called before logRejects.
func (m *model) bindNodePorts(addrs []netip.Addr) {
	m.listenAddrs = addrs
	m.addBase()
}

// logRejects logs the forwarded packets that are still addressed to a cluster IP after DNAT: the Service lacks the port,
// or an endpoint for it. It must be called before the model's first change is taken.
func (m *model) logRejects(log nft.Log) {
	log.AddTo(m.change, m.family, string(observation.Rejected))
	chain := m.change.Chains["refuse_forward"]
	const afterTranslated = 1
	chain.Rules = slices.Insert(chain.Rules, afterTranslated, log.Rules(nft.InSet(clusterIPs, m.family.Daddr()))...)
}

func (m *model) addNATChains() {
	f := m.family
	// Masquerade external clients of a cluster IP, so that replies return through this node.
	var fromOutside nft.Rule
	for _, pods := range m.pods {
		fromOutside = append(fromOutside, f.Saddr().NotIn(pods))
	}
	fromOutside = append(fromOutside, nft.InSet(clusterIPs, f.Daddr()), nft.SetMark(nft.MasqueradeMark))
	// Match packets for this cluster's node address in a chain that runs before the regular NAT chains. A node
	// port matches every address of the host, so another cluster on the same host could otherwise intercept these
	// packets.
	var ownAddress []nft.Rule
	for _, pods := range m.pods {
		ownAddress = append(ownAddress, nft.Rule{f.Daddr().In(pods), nft.ToThisNode(), nft.Goto(ownAddressChain).Do()})
	}
	m.change.PutChain(nft.Chain{Name: ownAddressChain, Rules: m.rulesOf("services")})
	for name, hook := range map[string]*nftables.ChainHook{"prerouting": nftables.ChainHookPrerouting, "output": nftables.ChainHookOutput} {
		m.base(name+"_own_address", nftables.ChainTypeNAT, hook, *nftables.ChainPriorityNATDest-1, ownAddress)
		m.base(name, nftables.ChainTypeNAT, hook, *nftables.ChainPriorityNATDest, append([]nft.Rule{fromOutside}, m.rulesOf("services")...))
	}
	m.base("postrouting", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, *nftables.ChainPriorityNATSource, []nft.Rule{
		{nft.Marked(nft.MasqueradeMark), nft.ClearMark(nft.MasqueradeMark), nft.Masquerade()},
		// Hairpin: a pod that reaches itself through a Service must not see its own source address, or its reply would
		// bypass the NAT.
		{nft.InSet(hairpin, f.Saddr(), f.Daddr()), nft.Masquerade()},
	})
}

func (m *model) base(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority nftables.ChainPriority, rules []nft.Rule) {
	m.change.PutChain(nft.Chain{Name: name, Hook: &nft.Hook{Type: kind, Number: *hook, Priority: priority}, Rules: rules})
}

// rulesOf returns the rules of the named lookup stage.
func (m *model) rulesOf(lookup string) []nft.Rule {
	daddr := m.family.Daddr()
	// Exempt the reserved ports on every local address, including addresses that are not listed in Protected.Hosts.
	local, skip := nft.ToThisNode(), nft.Return.Do()
	rules := []nft.Rule{{nft.Protocol.Is(unix.IPPROTO_UDP), nft.Dport.Between(nft.VXLANPort, nft.WireGuardPort), local, skip}}
	for _, port := range m.reserved {
		rules = append(rules, nft.Rule{nft.Protocol.Is(unix.IPPROTO_TCP), nft.Dport.Between(port, port), local, skip})
	}
	rules = append(rules, nft.Rule{nft.VerdictMap(lookup, daddr, nft.Protocol, nft.Dport)})

	here, nodePorts := m.family.ToReachableNode(), nft.VerdictMap(lookup+frontendKinds[NodePort], nft.Protocol, nft.Dport)
	if m.listenAddrs == nil {
		rules = append(rules, nft.Rule{here, nodePorts})
	}
	for _, addr := range m.listenAddrs {
		if m.family.Has(addr) {
			rules = append(rules, nft.Rule{daddr.In(netip.PrefixFrom(addr, addr.BitLen())), here, nodePorts})
		}
	}
	return append(rules, nft.Rule{nft.VerdictMap(lookup+frontendKinds[LoadBalancerPort], daddr, nft.Protocol, nft.Dport)})
}

// externalChain returns the chain that dispatches external clients' packets; see Action.
func (m *model) externalChain(e External) nft.Chain {
	var betweenHosts nft.Rule
	for _, pods := range m.pods {
		betweenHosts = append(betweenHosts, m.family.Saddr().NotIn(pods), m.family.Daddr().NotIn(pods))
	}
	c := nft.Chain{Name: e.Name(), Rules: []nft.Rule{append(betweenHosts, nft.SetMark(nft.ExposedMark))}}
	if e.Published {
		c.Rules = append(c.Rules, nft.Rule{nft.SetMark(nft.ExemptMark)})
	}

	if e.InternalPool != "" {
		for _, pods := range m.pods {
			c.Rules = append(c.Rules, nft.Rule{m.family.Saddr().In(pods), nft.Goto(e.InternalPool).Do()})
		}
		c.Rules = append(c.Rules, nft.Rule{nft.FromThisNode(), nft.SetMark(nft.MasqueradeMark), nft.Goto(e.InternalPool).Do()})
	}
	switch {
	case e.Pool == "":
	case e.Masquerade:
		c.Rules = append(c.Rules, nft.Rule{nft.SetMark(nft.MasqueradeMark), nft.Goto(e.Pool).Do()})
	default:
		c.Rules = append(c.Rules, nft.Rule{nft.Goto(e.Pool).Do()})
	}
	return c
}

// firewallHooks are the base chains that lead to firewallChain. They exist only while a Service has source ranges.
var firewallHooks = map[string]*nftables.ChainHook{"firewall": nftables.ChainHookPrerouting, "firewall_output": nftables.ChainHookOutput}

// addFirewall adds a set of allowed source ranges and a chain, with the same name, that drops all other sources.
func (m *model) addFirewall(name string, sources []netip.Prefix) {
	set, elements := m.family.RangeSet("", nft.RangesOf(sources))
	set.Name = name
	m.change.PutSet(set, elements...)
	m.change.PutChain(nft.Chain{Name: name, Rules: []nft.Rule{{nft.NotInSet(name, m.family.Saddr()), nft.Drop.Do()}}})
	if m.first(firewallChain) {
		for base, hook := range firewallHooks {
			m.filterNew(base, hook, *nftables.ChainPriorityNATDest-10, firewallChain)
		}
	}
}

func (m *model) deleteFirewall(name string) {
	m.change.DeleteChain(name)
	m.change.DeleteSet(name)
	if m.last(firewallChain) {
		for base := range firewallHooks {
			m.change.DeleteChain(base)
		}
	}
}

func protocolNumber(p v1.Protocol) uint8 {
	switch p {
	case v1.ProtocolUDP:
		return unix.IPPROTO_UDP
	case v1.ProtocolSCTP:
		return unix.IPPROTO_SCTP
	}
	return unix.IPPROTO_TCP
}
