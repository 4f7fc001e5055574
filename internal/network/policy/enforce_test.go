package policy

import (
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/proa-project/proa/internal/network/netnstest"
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
					_, _, err := netnstest.Ask(from.path, fmt.Sprintf("%s:%d", to.Addr, port))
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

// end is one end of a connection, with its network namespace.
type end struct {
	path string
	Peer
}
