package proxy

import (
	"net/netip"
	"slices"
)

// preferLocalAnnotation makes a node treat a Service's externalTrafficPolicy as Local while it has a ready endpoint. The
// ingress add-on has it, so that the servers keep their clients' addresses and all other hosts still serve.
const preferLocalAnnotation = "proa.dev/prefer-local-endpoints"

func (c *compiler) prefersThisNode(all endpoints) bool {
	isReadyHere := func(e endpoint) bool { return e.ready && e.node == c.node.Name }
	return c.service.Annotations[preferLocalAnnotation] == "true" && slices.ContainsFunc(all, isReadyHere)
}

// servesFloatingIP reports whether the Service is a public load balancer of the floating IP's family. The status need
// not list that address yet. Without balancers, the Service's source ranges would not apply.
func (c *compiler) servesFloatingIP() bool {
	inFamily := c.node.Floating.IsValid() && c.node.Floating.Is4() == c.addr.Is4()
	isShared := usesNodeAddresses(c.service) && hasSharedAddress(c.service, c.node)
	return inFamily && c.node.Public && isShared && len(c.balancers) > 0
}

// withFloating returns the addresses at which other hosts may reach this one.
func (n Node) withFloating() []netip.Addr {
	if !n.Floating.IsValid() {
		return n.HostAddresses
	}
	return append(slices.Clone(n.HostAddresses), n.Floating)
}

func (n Node) isHostAddress(a netip.Addr) bool {
	return slices.Contains(n.HostAddresses, a) || (a.IsValid() && a == n.Floating)
}
