package podnet

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/network/netnstest"
)

// addBridge creates a bridge as the CNI plugin does, with one pod's port.
func addBridge(t *testing.T, path, name string, gateways ...string) {
	t.Helper()
	run(t, path, "ip link add %[1]s up type bridge; ip link add %[1]s-pod up master %[1]s type veth peer name %[1]s-eth; "+
		"ip link set %[1]s-eth up", name)
	for _, gateway := range gateways {
		run(t, path, "ip addr add %s dev %s", gateway, name)
	}
}

// gatewaysOf returns the node's addresses with the lengths of its pod CIDRs.
func gatewaysOf(n *Network) (gateways []string) {
	for _, s := range n.config.Subnets {
		gateways = append(gateways, netip.PrefixFrom(s.node(), s.Pods.Bits()).String())
	}
	return gateways
}

// followAdvice runs the ip command that Problem suggests, which must solve the problem.
func followAdvice(t *testing.T, h *testHost) (advice string) {
	t.Helper()
	err := netnstest.Inside(h.path, h.network.Problem)
	if err == nil || !strings.Contains(err.Error(), "`ip ") {
		t.Fatalf("got the problem %v, want one with an ip command", err)
	}
	run(t, h.path, "%s", strings.Split(err.Error(), "`")[1])
	within(t, h.path, h.network.Problem)
	return err.Error()
}

func TestOnlyThePodsBridgesAreFiltered(t *testing.T) {
	netnstest.NeedBridgeFilter(t)
	a, _ := newHostPair(t, 1500)
	a.network.config.ForeignPods = true
	run(t, a.path, "for f in iptables ip6tables; do echo 0 >%s/bridge-nf-call-$f; done", bridgeSysctls)
	expect := func(want string, bridges ...string) {
		t.Helper()
		for _, name := range bridges {
			if got := run(t, a.path, "ip -d link show %s", name); !strings.Contains(got, "nf_call_iptables "+want+" nf_call_ip6tables "+want) {
				t.Errorf("want both hooks of %s set to %s, got %s", name, want, got)
			}
		}
	}
	filter := func(pods ...netip.Addr) {
		within(t, a.path, func() error { a.network.FilterBridges(pods...); return nil })
	}

	addBridge(t, a.path, "cni0", gatewaysOf(a.network)...)
	addBridge(t, a.path, "outer", "198.51.100.1/24") // its pods are outside the cluster CIDR
	addBridge(t, a.path, "docker0", "203.0.113.1/24")
	filter(netip.MustParseAddr("198.51.100.2"))
	expect("1", "cni0", "outer")
	expect("0", "docker0", nodeLinkName(a.network.config.ClusterID))

	const reset = "ip link set outer type bridge nf_call_iptables 0 nf_call_ip6tables 0"
	run(t, a.path, reset)
	filter()
	expect("1", "outer")

	err := netnstest.Inside(a.path, func() error { return a.network.filterBridges(t.TempDir(), nil) })
	if err == nil || !strings.Contains(err.Error(), "modprobe br_netfilter") {
		t.Errorf("without br_netfilter: got %v, want advice to load it", err)
	}

	// A bridge that has more than containers is left to the administrator.
	run(t, a.path, "ip link add lan master outer type vxlan id 9 dstport 4789; "+reset)
	filter()
	expect("0", "outer")
	followAdvice(t, a)
	expect("1", "outer")

	run(t, a.path, reset+"; for f in iptables ip6tables; do echo 1 >%s/bridge-nf-call-$f; done", bridgeSysctls)
	within(t, a.path, a.network.Problem)
	run(t, a.path, "ip link del outer")
	within(t, a.path, a.network.Problem)
}

func TestALeftoverOfCNIPluginsNeedsNoPurge(t *testing.T) {
	a, _ := newHostPair(t, 1500)
	for name, kind := range map[string]string{"cni0": "bridge", "mynet": "bridge", "flannel.1": "vxlan id 1 dstport 4789"} {
		run(t, a.path, "ip link add %s up type %s", name, kind)
		for _, gateway := range gatewaysOf(a.network) {
			run(t, a.path, "ip addr add %s dev %s", gateway, name)
		}
		if advice := followAdvice(t, a); strings.Contains(advice, "purge") || strings.Count(advice, "ip link del") != 1 {
			t.Errorf("got %q, want only the advice to delete %s", advice, name)
		}
	}

	addBridge(t, a.path, "cni0", gatewaysOf(a.network)...) // in use, for example by k3s
	if err := netnstest.Inside(a.path, a.network.Problem); err == nil || strings.Contains(err.Error(), "ip link del") {
		t.Errorf("a bridge with pods: got %v, want a problem without the advice to delete it", err)
	}
}
