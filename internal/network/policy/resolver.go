package policy

import (
	"cmp"
	"net/netip"

	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/proa-project/proa/internal/network/nft"
)

// Resolver is the cluster DNS server on this node. Typical egress rules assume that DNS runs in a pod, so policies
// treat the server as a pod with the DNS Service's labels.
type Resolver struct {
	Namespace string
	Labels    map[string]string
	Addr      netip.Addr
	// Port is the port that the server listens on, and to which the DNS Service's DNAT sends queries. Zero means 53.
	// NetworkPolicies refer to the server by port 53 regardless.
	Port uint16
}

const dnsPort = 53

var dnsPorts = []NamedPort{{"dns", Port{unix.IPPROTO_UDP, dnsPort}}, {"dns-tcp", Port{unix.IPPROTO_TCP, dnsPort}}}

// Peer returns the server as a connection endpoint.
func (r Resolver) Peer() Peer {
	pod := &Pod{Namespace: r.Namespace, Labels: r.Labels, Ports: dnsPorts}
	return Peer{Pod: pod, Namespace: labels.Set{v1.LabelMetadataName: r.Namespace}, Addr: r.Addr}
}

// resolverRules returns the nftables rules that accept queries to the node's DNS server, if the policy's egress rules
// allow them.
func (c *compiler) resolverRules(r Resolver) (rules []nft.Rule) {
	if !r.Addr.IsValid() || !c.family.Has(r.Addr) {
		return nil
	}
	to, port := r.Peer(), cmp.Or(r.Port, dnsPort)
	for _, p := range dnsPorts {
		if allows(c.object, egress, to, Connection{To: to, Port: p.Port}) {
			address := c.family.Daddr().In(netip.PrefixFrom(r.Addr, r.Addr.BitLen()))
			rules = append(rules, nft.Rule{address, nft.Protocol.Is(p.Protocol), nft.Dport.Between(port, port), nft.Accept.Do()})
		}
	}
	return rules
}
