package proxy

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/portowner"
	"github.com/proa-project/proa/internal/network/nft"
)

// Protected lists the addresses and ports that Services must not use as a node port, external IP or load balancer. For
// example, a Service that intercepted the API server's traffic would block the very request to delete it. A restart
// would not help, because nftables rules outlive the process.
type Protected struct {
	Ports []portowner.Claim   // of the API server, the node API, etcd and the tunnels, on every node
	Hosts map[netip.Addr]bool // addresses of all nodes and control plane hosts
	// API holds the TCP endpoints of the API servers and of an external etcd. They may use ports that are not in Ports.
	API  map[netip.AddrPort]bool
	Pods []netip.Prefix // cluster-wide pod CIDRs
	// OfNodes are the nodes' pod CIDRs, sorted.
	OfNodes []netip.Prefix
}

// protectedOf returns the addresses and ports that Services must not capture. They come from the configuration, the
// Nodes and the endpoints of the kubernetes Service.
func protectedOf(c Config, nodes []*v1.Node, api []*discovery.EndpointSlice) Protected {
	p := Protected{Ports: reservedClaims(c.ReservedPorts), Hosts: map[netip.Addr]bool{}, API: map[netip.AddrPort]bool{}, Pods: c.Pods}
	sameNode := map[netip.Addr][]netip.Addr{}
	for _, n := range nodes {
		node := nodeOf(n)
		addrs := slices.Concat(node.Addresses, node.InternalIPs)
		if host, err := netip.ParseAddr(n.Annotations[c.HostAnnotation]); err == nil {
			addrs = append(addrs, host)
		}
		for _, a := range addrs {
			p.Hosts[a] = true
			sameNode[a] = append(sameNode[a], addrs...)
		}
		for _, text := range n.Spec.PodCIDRs {
			if pods, err := netip.ParsePrefix(text); err == nil {
				p.OfNodes = append(p.OfNodes, pods)
			}
		}
	}
	slices.SortFunc(p.OfNodes, netip.Prefix.Compare)
	servers := slices.Concat(c.APIServers, c.Etcd)
	for _, ports := range indexByPort(slices.DeleteFunc(slices.Clone(api), func(s *discovery.EndpointSlice) bool { return s.Name != apiServiceName })) {
		for _, e := range endpointsOf(ports) {
			servers = append(servers, e.at)
		}
	}
	for _, at := range servers {
		p.API[at], p.Hosts[at.Addr()] = true, true
		for _, a := range sameNode[at.Addr()] {
			p.API[netip.AddrPortFrom(a, at.Port())] = true
		}
	}
	return p
}

func reservedClaims(tcpPorts []uint16) []portowner.Claim {
	return append(portowner.Reserve(v1.ProtocolTCP, tcpPorts...), portowner.Reserve(v1.ProtocolUDP, nft.VXLANPort, nft.WireGuardPort)...)
}

// reserves reports whether a Service's claim to a port of a node would lose to the cluster's own.
func (p Protected) reserves(at ProtocolPort) bool {
	claim := portowner.Claim{Kind: nodemeta.NodePort, Addr: netip.IPv4Unspecified(), Protocol: at.Protocol, Port: at.Port}
	_, lost := portowner.Owner(p.Ports, claim)
	return lost
}

const (
	apiServiceName = "kubernetes"
	apiService     = metav1.NamespaceDefault + "/" + apiServiceName
)

func (p Protected) equal(o Protected) bool {
	return slices.Equal(p.Ports, o.Ports) && maps.Equal(p.Hosts, o.Hosts) && maps.Equal(p.API, o.API) &&
		slices.Equal(p.Pods, o.Pods) && slices.Equal(p.OfNodes, o.OfNodes)
}

func (p Protected) isPodAddress(a netip.Addr) bool {
	return slices.ContainsFunc(p.Pods, func(pods netip.Prefix) bool { return pods.Contains(a) })
}

// isUnassigned reports whether an address is in a cluster CIDR, but belongs to no node. The built-in load balancer
// dedicates such addresses to Services.
func (p Protected) isUnassigned(a netip.Addr) bool {
	return p.isPodAddress(a) && !p.Hosts[a] && !slices.ContainsFunc(p.OfNodes, func(pods netip.Prefix) bool { return pods.Contains(a) })
}

// checkExternal is Protected.check, extended to the addresses of this node's host, which no Node needs to list.
func (n Node) checkExternal(at Frontend) error {
	if n.isHostAddress(at.Addr) {
		at.Kind = LoadBalancerPort
	}
	return n.Protected.check(at)
}

var errReserved = errors.New("reserved for the API server, the node API, etcd, the registry or the tunnels")

// check returns an error if an external frontend would capture a protected address or port.
func (p Protected) check(at Frontend) error {
	onHost := at.Kind != OneAddress || p.Hosts[at.Addr]
	switch {
	case onHost && p.reserves(ProtocolPort{at.Protocol, at.Port}):
		return fmt.Errorf("port %d/%s of the nodes is %w", at.Port, at.Protocol, errReserved)
	case at.Protocol == v1.ProtocolTCP && p.API[netip.AddrPortFrom(at.Addr, at.Port)]:
		return fmt.Errorf("port %d/TCP of %s is reserved for an API server or etcd", at.Port, at.Addr)
	case onHost:
		return nil
	case p.isPodAddress(at.Addr):
		return fmt.Errorf("%s is in the range of pod addresses", at.Addr)
	case !at.Addr.IsGlobalUnicast():
		return fmt.Errorf("%s is not a routable unicast address", at.Addr)
	}
	return nil
}
