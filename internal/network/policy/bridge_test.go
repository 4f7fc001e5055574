//go:build linux

package policy

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os/exec"
	"testing"
	"time"

	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter"
)

// The links of CNI plugins have no permanent neighbor entries, so an isolated pod must be able to answer solicitations.
func TestIsolatedPodsOnABridgeKeepNeighborDiscovery(t *testing.T) {
	netnstest.NeedBridgeFilter(t)
	w := &netnstest.Node{TB: t, Path: netnstest.New(t, "node")}
	run := func(path, script string) {
		t.Helper()
		if out, err := exec.Command("nsenter", "--net="+path, "sh", "-ec", script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
	}
	run(w.Path, "ip link add cni0 up type bridge nf_call_ip6tables 1; ip addr add fd00:42::1/64 dev cni0")
	for i := range 2 {
		pod := netnstest.New(t, fmt.Sprint("pod", i))
		run(w.Path, fmt.Sprintf("ip link add pod%d up master cni0 type veth peer name eth0 netns %s", i, pod))
		run(pod, "ip link set eth0 up; ip addr add "+netnstest.PodAddr6(i)+"/64 dev eth0")
		w.Serve(pod, "pod", ":80")
		w.Pods = append(w.Pods, pod)
	}

	table := nft.TableID{Family: nft.IPv6.Table, Name: testTable.Name}
	m := NewModel(table, nft.IPv6, Resolver{})
	m.SetPod("web", &Pod{ID: "web", Namespace: "a", Local: true, Addrs: []netip.Addr{netip.MustParseAddr(netnstest.PodAddr6(0))}})
	friend := networking.NetworkPolicyPeer{IPBlock: &networking.IPBlock{CIDR: netnstest.PodAddr6(1) + "/128"}}
	err := m.SetPolicy("a", "web", &networking.NetworkPolicy{
		ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "web"},
		Spec: networking.NetworkPolicySpec{
			PolicyTypes: []networking.PolicyType{networking.PolicyTypeIngress, networking.PolicyTypeEgress},
			Ingress:     []networking.NetworkPolicyIngressRule{{From: []networking.NetworkPolicyPeer{friend}}},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	w.Within(w.Path, func() error {
		filter, err := packetfilter.New(packetfilter.Config{ClusterID: "test", Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			return err
		}
		return filter.Apply(m.Changes())
	})

	for name, from := range map[string]string{"an allowed pod": w.Pods[1], "the node": w.Path} {
		err := netnstest.Inside(from, func() error {
			conn, err := net.DialTimeout("tcp", net.JoinHostPort(netnstest.PodAddr6(0), "80"), time.Minute)
			if err != nil {
				return err
			}
			return conn.Close()
		})
		if err != nil {
			t.Errorf("%s cannot reach the isolated pod: %v", name, err)
		}
	}
	if err := netnstest.Try(w.Pods[0], net.JoinHostPort(netnstest.PodAddr6(1), "80"), false); err == nil {
		t.Error("the isolated pod can open a connection")
	}
}
