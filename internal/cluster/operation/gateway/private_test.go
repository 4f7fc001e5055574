package gateway

import (
	"net/netip"
	"testing"

	"github.com/proa-project/proa/internal/network/netnstest"
)

func TestPodsCannotReachAPrivatePortThroughTheHost(t *testing.T) {
	const private, other = netnstest.OutsideAddr + ":5000", netnstest.OutsideAddr + ":5001"
	node := netnstest.NewNode(t, 1)
	node.Serve(node.Outside, "registry", private)
	node.Serve(node.Outside, "other", other)
	expect := func(addr string, reachable bool) {
		t.Helper()
		for client, namespace := range map[string]string{"a pod": node.Pods[0], "a pod with hostNetwork": node.Path} {
			if err := netnstest.Try(namespace, addr, reachable); (err == nil) != reachable {
				t.Errorf("%s connects to %s: got the error %v, want reachable=%t", client, addr, err, reachable)
			}
		}
	}
	expect(private, true)

	for range 2 { // each forwarder adds the rules
		node.Within(node.Path, func() error { return prohibit([]netip.Addr{netip.MustParseAddr(netnstest.OutsideAddr)}, 5000) })
	}
	expect(private, false)
	expect(other, true)
}
