//go:build linux

package policy

import (
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"testing"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter"
)

// TestTheKernelEnforcesThePolicies checks that the kernel allows exactly what the API's semantics allow. For each
// policy and for all together, every pod and an outside host connect to every pod on every port, and pods connect to
// their node and its DNS server.
func TestTheKernelEnforcesThePolicies(t *testing.T) {
	w := netnstest.NewNode(t, 3)
	namespaces, objects := testCluster(t)
	labelsOf := map[string]labels.Set{}
	for _, n := range namespaces {
		labelsOf[n.Name] = n.Labels
	}
	ends := []end{{w.Outside, Peer{Addr: netip.MustParseAddr(netnstest.OutsideAddr)}}}
	for i, p := range objects[:3] {
		w.Serve(w.Pods[i], p.Name, ":80")
		w.Serve(w.Pods[i], p.Name, ":81")
		ends = append(ends, end{w.Pods[i], PeerOf(p, labelsOf[p.Namespace])})
	}
	w.Serve(w.Outside, "outside", ":80")
	w.Serve(w.Path, "node", ":80")
	w.Serve(w.Path, "dns", ":53")
	node := Peer{Addr: testDNS.Addr, Node: "here"}
	all := testPolicies(t)
	for i := range len(all) + 1 {
		name, policies := "all", all
		if i < len(all) {
			name, policies = all[i].Name, all[i:i+1]
		}
		t.Run(name, func(t *testing.T) {
			m := testModel(t, policies...)
			w.Within(w.Path, func() error { return packetfilter.Remove("test") })
			filter, err := packetfilter.New(packetfilter.Config{ClusterID: "test", Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			w.Within(w.Path, func() error { return filter.Apply(m.Changes()) })
			var wait sync.WaitGroup
			ask := func(from end, to Peer, port uint16) {
				wait.Go(func() {
					decisions := Explain(policies, Connection{from.Peer, to, Port{unix.IPPROTO_TCP, port}})
					allowed := decisions[0].Allowed() && decisions[1].Allowed()
					err := netnstest.Try(from.path, fmt.Sprintf("%s:%d", to.Addr, port), allowed)
					if allowed != (err == nil) {
						t.Errorf("%s to %s:%d: %v, want %v", from.Addr, to.Addr, port, err, decisions)
					}
				})
			}
			for _, from := range ends {
				for _, to := range ends {
					if from.path != to.path {
						ask(from, to.Peer, 80)
					}
					if from.path != to.path && to.Pod != nil {
						ask(from, to.Peer, 81)
					}
				}
				if from.Pod != nil {
					ask(from, node, 80)
					ask(from, testDNS.Peer(), 53)
				}
			}
			wait.Wait()
			// A node reaches its pods regardless of policies.
			if _, _, err := netnstest.Ask(w.Path, netnstest.PodAddr(1)+":80"); err != nil {
				t.Errorf("the node to its pod: %v", err)
			}
		})
	}
}

func TestTheFirstPolicyAddsTheHooksAndTheLastRemovesThem(t *testing.T) {
	w := netnstest.NewNode(t, 2)
	w.Serve(w.Pods[1], "server", ":80")
	filter, err := packetfilter.New(packetfilter.Config{ClusterID: "test", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	m, table := NewModel(testTable, nft.IPv4, testDNS), nft.NewTable(testTable)
	server := netip.MustParseAddr(netnstest.PodAddr(1))
	m.SetPod("server", &Pod{ID: "server", Namespace: "a", Local: true, Addrs: []netip.Addr{server}})

	deny := &networking.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "deny"}}
	for i, p := range []*networking.NetworkPolicy{nil, deny, nil, deny} {
		if err := m.SetPolicy("a", "deny", p); err != nil {
			t.Fatal(err)
		}
		change := m.Changes()
		table.Apply(change)
		w.Within(w.Path, func() error { return filter.Apply(change) })

		open := p == nil
		err := netnstest.Try(w.Pods[0], server.String()+":80", open)
		if open != (err == nil) || open != (len(table.Chains) == 0) {
			t.Errorf("step %d: connection error %v with\n%s", i, err, table)
		}
	}
}

// If a host process holds port 53, a policy that allows cluster DNS must open the server's port, and not that process's.
func TestPoliciesFollowTheDNSServerToAnotherPort(t *testing.T) {
	w := netnstest.NewNode(t, 1)
	w.Serve(w.Path, "host", ":53")
	w.Serve(w.Path, "dns", ":5353")
	dns := testDNS
	dns.Port = 5353
	allowOnlyDNS(t, w, dns)
	for port, allowed := range map[uint16]bool{dns.Port: true, 53: false} {
		if err := netnstest.Try(w.Pods[0], netip.AddrPortFrom(dns.Addr, port).String(), allowed); allowed != (err == nil) {
			t.Errorf("port %d: %v, want allowed = %t", port, err, allowed)
		}
	}
}

// The DNS Service leads to port 53 until it has followed an upgrade, and to other nodes until this one is Ready again.
func TestPoliciesFollowTheDNSService(t *testing.T) {
	w := netnstest.NewNode(t, 1)
	w.Serve(w.Path, "former", ":53")
	w.Serve(w.Outside, "remote", ":5353")
	dns := testDNS
	dns.Port = 5353
	dns.Service = netip.MustParseAddr("10.43.0.10")
	filter := allowOnlyDNS(t, w, dns)

	former, remote := netip.AddrPortFrom(dns.Addr, 53), netip.MustParseAddrPort(netnstest.OutsideAddr+":5353")
	for _, c := range []struct {
		service string
		backend netip.AddrPort
		allowed bool
	}{{"10.43.0.10:53", former, true}, {"10.43.0.10:53", remote, true}, {"10.43.0.11:53", former, false}, {"10.43.0.10:54", remote, false}} {
		change := nft.NewChange(nft.TableID{Family: testTable.Family, Name: "proa-svc-test"})
		hook := &nft.Hook{Type: nftables.ChainTypeNAT, Number: *nftables.ChainHookPrerouting, Priority: *nftables.ChainPriorityNATDest}
		change.PutChain(nft.Chain{Name: "services", Hook: hook, Rules: []nft.Rule{{nft.Protocol.Is(TCP), nft.IPv4.DNATTo(c.backend)}}})
		w.Within(w.Path, func() error { return filter.Apply(change) })

		if err := netnstest.Try(w.Pods[0], c.service, c.allowed); c.allowed != (err == nil) {
			t.Errorf("%s, which leads to %s: %v, want allowed = %t", c.service, c.backend, err, c.allowed)
		}
	}
}

// allowOnlyDNS installs the usual egress policy for the node's first pod.
func allowOnlyDNS(t *testing.T, w *netnstest.Node, dns Resolver) *packetfilter.Filter {
	_, pods := testCluster(t)
	m := fillModel(t, NewModel(testTable, nft.IPv4, dns), &networking.NetworkPolicy{
		ObjectMeta: metav1.ObjectMeta{Name: "dns", Namespace: pods[0].Namespace},
		Spec: networking.NetworkPolicySpec{
			PolicyTypes: []networking.PolicyType{networking.PolicyTypeEgress},
			Egress: []networking.NetworkPolicyEgressRule{{
				To:    []networking.NetworkPolicyPeer{{NamespaceSelector: &metav1.LabelSelector{}, PodSelector: &metav1.LabelSelector{MatchLabels: dns.Labels}}},
				Ports: []networking.NetworkPolicyPort{{Port: new(intstr.FromInt32(53))}},
			}},
		},
	})
	filter, err := packetfilter.New(packetfilter.Config{ClusterID: "test", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	w.Within(w.Path, func() error { return filter.Apply(m.Changes()) })
	return filter
}

// end is one end of a connection, with its network namespace.
type end struct {
	path string
	Peer
}
