package harness

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/sys/porttest"
)

// Port returns a TCP port of the real host that no other test has.
func Port(t testing.TB) int {
	t.Helper()
	return porttest.Port(t)
}

// NodePort is like Port for a Service's node port. Clusters allocate from this part of the range last.
func NodePort(t testing.TB) int {
	t.Helper()
	port, err := porttest.Reserve("port", 30000, 30085, porttest.PortIsFree)
	Check(t, err)
	return port
}

// TenPorts returns the first of ten consecutive ports that no other test has. It is a multiple of ten.
func TenPorts(t testing.TB) int {
	t.Helper()
	block, err := porttest.Reserve("ports", 2100, 2199, func(int) bool { return true })
	Check(t, err)
	return 10 * block
}

// Range returns an IPv4 /16 that no other test has, and to which the host has no route. Clusters that choose their own
// ranges start at 10.42.0.0, far below these.
func Range(t testing.TB) netip.Prefix {
	t.Helper()
	routes, err := netdump.Consistent(func() ([]netlink.Route, error) { return netlink.RouteList(nil, netlink.FAMILY_V4) })
	Check(t, err)

	prefix := func(n int) netip.Prefix { return netip.MustParsePrefix(fmt.Sprintf("10.%d.0.0/16", n)) }
	n, err := porttest.Reserve("range", 200, 253, func(n int) bool {
		return !slices.ContainsFunc(routes, func(r netlink.Route) bool {
			return r.Dst != nil && prefix(n).Contains(netip.MustParsePrefix(r.Dst.String()).Addr())
		})
	})
	Check(t, err)
	return prefix(n)
}

// DualStackRanges returns a value for --cluster-cidr with a Range and its IPv6 counterpart.
func DualStackRanges(t testing.TB) string {
	t.Helper()
	ipv4 := Range(t)
	return fmt.Sprintf("%s,fd00:10:%d::/56", ipv4, ipv4.Addr().As4()[1])
}
