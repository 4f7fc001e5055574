package proxy

import (
	"fmt"
	"net/netip"
	"os/exec"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/portowner"
	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/nft"
)

func TestWhichSocketsOfTheHostAServiceOpens(t *testing.T) {
	const endpoint, published = "{192.0.2.1:80 TCP false}", "{203.0.113.2:80 TCP true}"
	for name, c := range map[string]struct {
		change   func(*v1.Service, *Node)
		endpoint string
		want     string
	}{
		"a public load balancer at its pod's port": {func(*v1.Service, *Node) {}, "192.0.2.1", "[" + endpoint + " " + published + "]"},
		"a private one":              {func(_ *v1.Service, n *Node) { n.Public = false }, "192.0.2.1", "[" + endpoint + "]"},
		"one that has its port":      {func(_ *v1.Service, n *Node) { n.Rivals = nil }, "192.0.2.1", "[" + endpoint + "]"},
		"an endpoint elsewhere":      {func(*v1.Service, *Node) {}, "192.0.2.9@there", "[]"},
		"a pod with its own network": {func(*v1.Service, *Node) {}, "10.42.0.7", "[]"},
		"one without a selector":     {func(s *v1.Service, _ *Node) { s.Spec.Selector = nil }, "192.0.2.1", "[" + endpoint + "]"},
		"one with source ranges": {
			func(s *v1.Service, _ *Node) { s.Spec.LoadBalancerSourceRanges = []string{"198.51.100.0/24"} },
			"192.0.2.1", "[" + endpoint + "]",
		},
	} {
		s, node := service("s", "10.43.0.1", balancer()), here
		s.Spec.Selector = map[string]string{"app": "s"}
		s.Status.LoadBalancer.Ingress = s.Status.LoadBalancer.Ingress[:1]
		s.Status.Conditions = []metav1.Condition{{Type: nodeAddressesCondition, Message: "192.0.2.1"}}
		pod := portowner.Claim{Kind: nodemeta.HostNetwork, Addr: netip.IPv4Unspecified(), Protocol: v1.ProtocolTCP, Port: 80}
		node.Public = true
		node.HostAddresses = []netip.Addr{netip.MustParseAddr("203.0.113.2")}
		node.Rivals = map[ProtocolPort][]portowner.Claim{portOf(pod): {pod}}
		c.change(s, &node)

		if got := fmt.Sprint(Compile(s, slicesFor([]string{c.endpoint}), node).HostSockets); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestOtherNodesGetTheMarksForAnEndpointOnTheHost(t *testing.T) {
	w := newTables(t, 1)
	w.Serve(w.Path, "hostNetwork", netnstest.NodeAddr+":80")
	firewall := fmt.Sprintf(`add table inet host; add chain inet host input { type filter hook input priority 0; policy drop; }
		add rule inet host input meta mark & %#x != 0 accept`, nft.OutsideMark)
	w.Within(w.Path, exec.Command("nft", firewall).Run)

	for _, isNode := range []bool{false, true, false} {
		hosts := map[netip.Addr]bool{}
		if isNode {
			hosts[netip.MustParseAddr(netnstest.OutsideAddr)] = true
		}
		w.models[0].setOtherHosts(hosts)
		w.put(service("s", "10.43.0.1"), netnstest.NodeAddr)
		if err := netnstest.Try(w.Outside, netnstest.NodeAddr+":80", isNode); (err == nil) != isNode {
			t.Errorf("from a node: %t, got the error %v", isNode, err)
		}
	}
}
