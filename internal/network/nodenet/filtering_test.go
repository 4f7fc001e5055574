package nodenet

import (
	"net/netip"
	"testing"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter/firewall"
)

func TestAPortIsBlockedOnlyIfNoOtherHostCanReachIt(t *testing.T) {
	inputs := []firewall.Table{firewall.ParseLegacy(nft.IPv4, "-P INPUT DROP\n-A INPUT -i vpn -j ACCEPT\n")}
	lan := linkAddress{Addr: netip.MustParseAddr("192.0.2.1"), name: "eth0"}
	lan6 := linkAddress{Addr: netip.MustParseAddr("2001:db8::1"), name: "eth0"}
	vpn := linkAddress{Addr: netip.MustParseAddr("198.51.100.1"), name: "vpn"}

	for name, c := range map[string]struct {
		port    workloadPort
		ways    []linkAddress
		blocked bool
	}{
		"behind the firewall":            {workloadPort{}, []linkAddress{lan}, true},
		"published":                      {workloadPort{published: true}, []linkAddress{lan}, false},
		"open to a VPN":                  {workloadPort{}, []linkAddress{lan, vpn}, false},
		"open to IPv6":                   {workloadPort{}, []linkAddress{lan, lan6}, false},
		"not served for IPv6":            {workloadPort{families: []netip.Addr{lan.Addr}}, []linkAddress{lan, lan6}, true},
		"on a host without an interface": {workloadPort{}, nil, false},
	} {
		c.port.BlockedPort = nodemeta.BlockedPort{Port: 30080, Protocol: "TCP"}
		if got := (hostFirewalls{inputs, c.ways}).judge(c.port); (got.Firewall != "") != c.blocked {
			t.Errorf("%s: got %+v, want it blocked: %v", name, got, c.blocked)
		}
	}
}
