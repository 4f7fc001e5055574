package policy

import (
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/proa-project/proa/internal/network/nft"
)

// direction of connections, as a pod sees them.
type direction string

const (
	ingress direction = "ingress"
	egress  direction = "egress"
)

var directions = []direction{egress, ingress}

// policy is a NetworkPolicy as rules.
type policy struct {
	name    string // namespace/name
	applies map[direction]bool
	selects selector
	chains  map[direction]nft.Chain
	sets    []filledSet // of this policy alone
	podSets []podSet    // that its rules look up
}

type filledSet struct {
	nft.Set
	elements []nft.Element
}

// podSet holds the addresses of the pods that a selector picks, or their ports with a
// certain name.
type podSet struct {
	name     string
	selector selector
	port     string // "" = a set of addresses
	protocol uint8
}

func addressesOf(s selector) podSet {
	return podSet{name: "pods-" + hash(s), selector: s}
}

func portsOf(s selector, port string, protocol uint8) podSet {
	return podSet{name: "ports-" + hash(s, port, protocol), selector: s, port: port, protocol: protocol}
}

// elements that a pod adds to the set, if the selector picks it.
func (s podSet) elements(p *Pod, f *nft.Family) (all []nft.Element) {
	for _, addr := range p.Addrs {
		if !f.Has(addr) {
			continue
		}
		if s.port == "" {
			all = append(all, nft.Element{Key: nft.Key(addr)})
			continue
		}
		for _, port := range p.Ports {
			if port.Name == s.port && port.Protocol == s.protocol {
				all = append(all, nft.Element{Key: nft.Key(addr, port.Protocol, port.Number)})
			}
		}
	}
	return all
}

func (s podSet) set(f *nft.Family) nft.Set {
	if s.port == "" {
		return nft.Set{Name: s.name, Key: []nftables.SetDatatype{f.Address}}
	}
	return nft.Set{Name: s.name, Key: []nftables.SetDatatype{f.Address, nftables.TypeInetProto, nftables.TypeInetService}}
}

func hash(values ...any) string {
	h := fnv.New64a()
	fmt.Fprintln(h, values...)
	return fmt.Sprintf("%016x", h.Sum64())
}

// compiler of one policy.
type compiler struct {
	*policy
	family *nft.Family
	object *networking.NetworkPolicy
}

// compile returns the rules of a policy in one family.
func compile(o *networking.NetworkPolicy, f *nft.Family, dns Resolver) (*policy, error) {
	selects, err := inNamespace(o.Namespace, &o.Spec.PodSelector)
	if err != nil {
		return nil, err
	}
	p := &policy{name: o.Namespace + "/" + o.Name, selects: selects, applies: map[direction]bool{}, chains: map[direction]nft.Chain{}}
	c := compiler{p, f, o}
	if appliesTo(o, ingress) {
		var rules []nft.Rule
		for _, r := range o.Spec.Ingress {
			allowed, err := c.allow(ingress, r.From, r.Ports)
			if err != nil {
				return nil, err
			}
			rules = append(rules, allowed...)
		}
		c.addChain(ingress, rules)
	}
	if appliesTo(o, egress) {
		var rules []nft.Rule
		for _, r := range o.Spec.Egress {
			allowed, err := c.allow(egress, r.To, r.Ports)
			if err != nil {
				return nil, err
			}
			rules = append(rules, allowed...)
		}
		c.addChain(egress, append(rules, c.resolverRules(dns)...))
	}
	return p, nil
}

// appliesTo follows the API's default: ingress always, egress if there are rules for it.
func appliesTo(o *networking.NetworkPolicy, d direction) bool {
	if len(o.Spec.PolicyTypes) == 0 {
		return d == ingress || len(o.Spec.Egress) > 0
	}
	kind := map[direction]networking.PolicyType{ingress: networking.PolicyTypeIngress, egress: networking.PolicyTypeEgress}[d]
	return slices.Contains(o.Spec.PolicyTypes, kind)
}

func (c compiler) addChain(d direction, rules []nft.Rule) {
	c.applies[d] = true
	c.chains[d] = nft.Chain{Name: chainName(d, c.name), Rules: rules}
}

// maxChainName is NFT_CHAIN_MAXNAMELEN without the zero at its end.
const maxChainName = 255

func chainName(d direction, policy string) string {
	name := string(d) + "-" + policy
	if len(name) > maxChainName {
		return name[:maxChainName-17] + "-" + hash(policy)
	}
	return name
}

// allow compiles one rule: a connection passes if a peer and a port match. A rule
// without peers or without ports allows all of them.
func (c compiler) allow(d direction, peers []networking.NetworkPolicyPeer, ports []networking.NetworkPolicyPort) (rules []nft.Rule, err error) {
	matches, err := c.peers(d, peers)
	if err != nil {
		return nil, err
	}
	for _, m := range matches {
		destination := m.pods
		if d == ingress {
			destination = c.selects
		}
		if len(ports) == 0 {
			rules = append(rules, append(m.match, nft.Accept.Do()))
		}
		for _, port := range c.ports(ports, destination) {
			rules = append(rules, slices.Concat(m.match, port, nft.Rule{nft.Accept.Do()}))
		}
	}
	return rules, nil
}

// peer is how one end of a connection is recognised.
type peer struct {
	match nft.Rule
	pods  selector // those that may be behind the match: named ports are looked up there
}

func (c compiler) peers(d direction, peers []networking.NetworkPolicyPeer) (all []peer, err error) {
	if len(peers) == 0 {
		return []peer{{pods: everyPod}}, nil
	}
	address := c.family.Saddr()
	if d == egress {
		address = c.family.Daddr()
	}
	for _, p := range peers {
		if p.IPBlock != nil {
			if ranges := rangesOf(p.IPBlock, c.family); len(ranges) > 0 {
				all = append(all, peer{nft.Rule{nft.InSet(c.addRanges(ranges), address)}, everyPod})
			}
			continue
		}
		s, err := selectorOf(p, c.object.Namespace)
		if err != nil {
			return nil, err
		}
		set := addressesOf(s)
		c.podSets = append(c.podSets, set)
		all = append(all, peer{nft.Rule{nft.InSet(set.name, address)}, s})
	}
	return all, nil
}

func (c compiler) addRanges(ranges []addressRange) (name string) {
	set := filledSet{Set: nft.Set{Name: "block-" + hash(c.name, ranges), Key: []nftables.SetDatatype{c.family.Address}, Interval: true}}
	for _, r := range ranges {
		set.elements = append(set.elements, nft.Range(r.first, r.last)...)
	}
	c.policy.sets = append(c.policy.sets, set)
	return set.Name
}

// ports returns one match for all single ports together, and one for each of the others.
// Names are looked up among the pods at the destination.
func (c compiler) ports(ports []networking.NetworkPolicyPort, destination selector) (all []nft.Rule) {
	var single []Port
	for _, p := range ports {
		protocol := protocolNumber(p.Protocol)
		switch {
		case p.Port == nil:
			all = append(all, nft.Rule{nft.Protocol.Is(protocol)})
		case p.Port.Type == intstr.String:
			set := portsOf(destination, p.Port.StrVal, protocol)
			c.podSets = append(c.podSets, set)
			all = append(all, nft.Rule{nft.InSet(set.name, c.family.Daddr(), nft.Protocol, nft.Dport)})
		case p.EndPort != nil:
			all = append(all, nft.Rule{nft.Protocol.Is(protocol), nft.Dport.Between(uint16(p.Port.IntVal), uint16(*p.EndPort))})
		default:
			single = append(single, Port{protocol, uint16(p.Port.IntVal)})
		}
	}
	if len(single) > 0 {
		all = append(all, nft.Rule{nft.InSet(c.addPorts(single), nft.Protocol, nft.Dport)})
	}
	return all
}

func (c compiler) addPorts(ports []Port) (name string) {
	set := filledSet{Set: nft.Set{Name: "ports-" + hash(c.name, ports), Key: []nftables.SetDatatype{nftables.TypeInetProto, nftables.TypeInetService}}}
	for _, p := range ports {
		set.elements = append(set.elements, nft.Element{Key: nft.Key(p.Protocol, p.Number)})
	}
	c.policy.sets = append(c.policy.sets, set)
	return set.Name
}

func protocolNumber(p *v1.Protocol) uint8 {
	if p == nil {
		return unix.IPPROTO_TCP
	}
	switch *p {
	case v1.ProtocolUDP:
		return unix.IPPROTO_UDP
	case v1.ProtocolSCTP:
		return unix.IPPROTO_SCTP
	}
	return unix.IPPROTO_TCP
}
