package podnet

import (
	"cmp"
	"net/netip"

	"github.com/vishvananda/netlink"
)

const (
	ethernetMTU = 1500
	// MinMTU and MaxMTU bound Config.MTU. With IPv6 the minimum is smallestMTU.
	MinMTU, MaxMTU = 576, 65535
)

// internet4 and internet6 are placeholder destinations for looking up the host's route to the internet. No packet is
// sent to them. They are reserved for documentation (RFC 5737, RFC 3849), so no host has a specific route to them.
// Unlike reading the default route, a lookup respects a VPN's policy rules and /1 routes.
var (
	internet4 = netip.MustParseAddr("203.0.113.1")
	internet6 = netip.MustParseAddr("2001:db8:ffff::1")
)

// podMTU returns the MTU for a new pod: c.MTU if set, and otherwise the MTU of the host's current route to the
// internet. Existing pods, and destinations with a smaller MTU, rely on MSS clamping and path MTU discovery.
func (c Config) podMTU() int {
	mtu := ethernetMTU
	for _, s := range c.Subnets {
		if s.Pods.Addr().Is4() {
			mtu = min(mtu, pathMTU(internet4))
		} else {
			mtu = min(mtu, pathMTU(internet6))
		}
	}
	return cmp.Or(c.MTU, max(mtu, c.minMTU()))
}

func (c Config) minMTU() int {
	if c.hasIPv6() {
		return smallestMTU
	}
	return MinMTU
}

// pathMTU returns the first-hop MTU for an address, capped at ethernetMTU. It returns ethernetMTU if there is no route.
func pathMTU(to netip.Addr) int {
	routes, err := netlink.RouteGet(to.AsSlice())
	if err != nil || len(routes) == 0 {
		return ethernetMTU
	}
	mtu := min(ethernetMTU, cmp.Or(routes[0].MTU, ethernetMTU))
	if link, err := netlink.LinkByIndex(routes[0].LinkIndex); err == nil {
		mtu = min(mtu, link.Attrs().MTU)
	}
	return mtu
}
