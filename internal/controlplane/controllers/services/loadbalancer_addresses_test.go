package services

import (
	"fmt"
	"net/netip"
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
)

func TestANodeAddsOnlyAFewRoutableAddresses(t *testing.T) {
	n := nodeWithAddresses("a", v1.ConditionTrue, address(v1.NodeExternalIP, "127.0.0.1"),
		address(v1.NodeExternalIP, "169.254.0.7"), address(v1.NodeExternalIP, "::ffff:192.0.2.1"))
	for i := range 200 {
		n.Status.Addresses = append(n.Status.Addresses, address(v1.NodeExternalIP, fmt.Sprint("192.0.2.", i+2)))
	}
	if got := addressesOf(n); len(got) != maxNodeAddresses || got[0].String() != "192.0.2.2" {
		t.Errorf("got %v", got)
	}
}

func TestHostAddressesAreAssignedOnlyIfEveryServerIsPublic(t *testing.T) {
	const private, public = "[10.42.0.1 10.42.1.1]", "[192.0.2.10 172.17.0.1 192.0.2.11 10.42.0.1 10.42.1.1]"
	for scopes, want := range map[[3]string]string{ // of a server, an agent, and a server that is down
		{"public", "", "public"}:  public,
		{"public", "private", ""}: public,
		{"public", "", "private"}: private,
		{"private", "", "public"}: private,
		{"", "public", ""}:        private,
	} {
		var nodes []*v1.Node
		for i, ready := range []v1.ConditionStatus{v1.ConditionTrue, v1.ConditionTrue, v1.ConditionUnknown} {
			n := nodeWithAddresses(fmt.Sprint(i), ready, address(v1.NodeInternalIP, fmt.Sprintf("10.42.%d.1", i)))
			hosts := fmt.Sprintf("192.0.2.1%d,2001:db8::1,127.0.0.1,nonsense,172.17.0.1", i)
			n.Annotations = map[string]string{nodemeta.LoadBalancers: scopes[i], nodemeta.HostAddresses: hosts}
			if i != 1 {
				n.Labels = map[string]string{nodemeta.ControlPlaneRole: ""}
			}
			nodes = append(nodes, n)
		}
		if got := fmt.Sprint(assignable(loadBalancerService("s", 0, 80), nodes, nodemeta.PublicLoadBalancers(nodes, false))); got != want {
			t.Errorf("%q: got %s, want %s", scopes, got, want)
		}
	}
}

func TestPrivateLoadBalancerAvoidsAnInternalIPOfTheHost(t *testing.T) {
	n := nodeWithAddresses("a", v1.ConditionTrue, address(v1.NodeInternalIP, "192.0.2.1"))
	n.Annotations, n.Spec.PodCIDRs = map[string]string{nodemeta.InternalIP: nodemeta.InternalIPAuto}, []string{"10.42.4.0/24"}
	if got := fmt.Sprint(assignable(loadBalancerService("s", 0, 80), []*v1.Node{n}, false)); got != "[10.42.4.1]" {
		t.Errorf("got %s", got)
	}
}

func TestOnlyAReadyServerAddsAFloatingIP(t *testing.T) {
	announcing := func(addr string, isServer bool, ready v1.ConditionStatus) *v1.Node {
		n := nodeWithAddresses(addr, ready)
		n.Annotations = map[string]string{nodemeta.FloatingIP: addr}
		if isServer {
			n.Labels = map[string]string{nodemeta.ControlPlaneRole: ""}
		}
		return n
	}
	nodes := []*v1.Node{
		announcing("192.0.2.100", true, v1.ConditionTrue),
		announcing("192.0.2.100", true, v1.ConditionTrue),
		announcing("192.0.2.101", false, v1.ConditionTrue),
		announcing("192.0.2.102", true, v1.ConditionUnknown),
		announcing("2001:db8::100", true, v1.ConditionTrue),
		announcing("", true, v1.ConditionTrue),
	}
	got := fmt.Sprint(withFloatingIP(loadBalancerService("s", 0, 80), nodes, []netip.Addr{netip.MustParseAddr("10.42.0.1")}))
	if want := "[192.0.2.100 10.42.0.1]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
