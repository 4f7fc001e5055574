package nodemeta

import (
	"fmt"
	"net/netip"
	"strings"

	v1 "k8s.io/api/core/v1"
)

const (
	// ControlPlaneRole is the label of the servers' Nodes. An agent is not allowed to set it.
	ControlPlaneRole = "node-role.kubernetes.io/control-plane"
	// LoadBalancers is the annotation with a server's setting of --load-balancers; see Scope.
	LoadBalancers = "proa.dev/load-balancers"
	// HostAddresses is the annotation with the addresses at which a node's host serves public load balancers.
	HostAddresses = "proa.dev/host-addresses"
	// MaxHostAddresses limits them, because each is added to the status of every such Service.
	MaxHostAddresses = 16
	// FloatingIP is the annotation with the floating IP, on the servers that can hold it.
	FloatingIP = "proa.dev/floating-ip"
	// KubeletPathsProblem is the annotation with the reason why a node lacks /var/lib/kubelet and /var/log/pods.
	KubeletPathsProblem = "proa.dev/kubelet-paths-problem"
)

// Scope returns "public" or "private".
func Scope(public bool) string {
	if public {
		return "public"
	}
	return "private"
}

// PublicLoadBalancers reports whether the built-in load balancers serve other hosts. One private server makes them
// private, so the result never depends on which server leads. Until a server has announced its setting, it returns
// fallback.
func PublicLoadBalancers(nodes []*v1.Node, fallback bool) bool {
	public := fallback
	for _, n := range nodes {
		switch scopeOf(n) {
		case Scope(false):
			return false
		case Scope(true):
			public = true
		}
	}
	return public
}

func scopeOf(n *v1.Node) string {
	if _, isServer := n.Labels[ControlPlaneRole]; !isServer {
		return ""
	}
	return n.Annotations[LoadBalancers]
}

// SameExposure reports whether PublicLoadBalancers, HostAddressesOf and FloatingIPOf treat two versions of a Node alike.
func SameExposure(a, b *v1.Node) bool {
	sameAddresses := a.Annotations[HostAddresses] == b.Annotations[HostAddresses] && FloatingIPOf(a) == FloatingIPOf(b)
	return sameAddresses && scopeOf(a) == scopeOf(b)
}

// FloatingIPOf returns the floating IP that a server can hold, or the zero value.
func FloatingIPOf(n *v1.Node) (addr netip.Addr) {
	if _, isServer := n.Labels[ControlPlaneRole]; isServer {
		addr, _ = netip.ParseAddr(n.Annotations[FloatingIP])
	}
	return addr
}

// JoinAddresses returns the value of an annotation that lists addresses, such as HostAddresses.
func JoinAddresses[T fmt.Stringer](addrs []T) string {
	texts := make([]string, len(addrs))
	for i, a := range addrs {
		texts[i] = a.String()
	}
	return strings.Join(texts, ",")
}

// HostAddressesOf returns the valid addresses in a Node's HostAddresses, up to the limit.
func HostAddressesOf(n *v1.Node) (addrs []netip.Addr) {
	texts := strings.SplitN(n.Annotations[HostAddresses], ",", MaxHostAddresses+1)
	for _, text := range texts[:min(len(texts), MaxHostAddresses)] {
		if a, err := netip.ParseAddr(text); err == nil {
			addrs = append(addrs, a)
		}
	}
	return addrs
}
