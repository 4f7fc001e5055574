package dns

import (
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// clients is the server's access control list. Without it, any host with a route to the node could look up cluster
// names and use the server as an open resolver.
type clients struct {
	cluster     []netip.Prefix
	foreignPods bool
}

// allows reports whether a client is a pod, a node, or a process on this host.
func (c clients) allows(client net.Addr) bool {
	socket, ok := client.(interface{ AddrPort() netip.AddrPort })
	if !ok {
		return false
	}
	addr := socket.AddrPort().Addr().Unmap()
	if slices.ContainsFunc(c.cluster, func(p netip.Prefix) bool { return p.Contains(addr) }) {
		return true
	}
	routes, err := netlink.RouteGet(addr.AsSlice())
	if err != nil || len(routes) == 0 {
		return false
	}
	return routes[0].Type == unix.RTN_LOCAL || c.foreignPods && leadsToContainers(routes[0])
}

// leadsToContainers reports whether r is a direct route over a veth or bridge, as CNI plugins use for pods.
func leadsToContainers(r netlink.Route) bool {
	link, err := netlink.LinkByIndex(r.LinkIndex)
	return err == nil && r.Gw == nil && (link.Type() == "veth" || link.Type() == "bridge")
}
