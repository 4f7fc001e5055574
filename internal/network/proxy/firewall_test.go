package proxy

import (
	"fmt"
	"log/slog"
	"os/exec"
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/packetfilter"
)

func TestAFirewallsDefaultClosesAllFrontendsButPublicLoadBalancers(t *testing.T) {
	// Like firewalld's, this firewall accepts whatever has been translated.
	const firewall = `add table inet host; add chain inet host input { type filter hook input priority 0; policy drop; }
		add rule inet host input ct state established accept; add rule inet host input ct status dnat accept`
	for _, endpoint := range []string{netnstest.PodAddr(0), netnstest.NodeAddr} {
		t.Run(endpoint, func(t *testing.T) {
			w := newTables(t, 1)
			w.Serve(w.Pods[0], "pod", netnstest.PodAddr(0)+":80")
			w.Serve(w.Path, "hostNetwork", netnstest.NodeAddr+":80")
			filter, err := packetfilter.New(packetfilter.Config{ClusterID: "test", CopyBans: true, Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			w.filter, w.node.Public = filter, true
			w.Within(w.Path, exec.Command("nft", firewall).Run)
			w.Within(w.Path, filter.Sync)
			w.put(service("web", "10.43.0.5", nodePort, func(s *v1.Service) {
				s.Spec.Type, s.Spec.Ports[0].Port = v1.ServiceTypeLoadBalancer, 88
				s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: netnstest.NodeAddr}}
			}), endpoint)

			for port, open := range map[int]bool{88: true, 30080: false} {
				addr := fmt.Sprint(netnstest.NodeAddr, ":", port)
				if err := netnstest.Try(w.Outside, addr, open); (err == nil) != open {
					t.Errorf("another host to %s, with the endpoint %s: error %v, want success: %v", addr, endpoint, err, open)
				}
				if _, _, err := netnstest.Ask(w.Path, addr); err != nil {
					t.Errorf("the host to %s, with the endpoint %s: %v", addr, endpoint, err)
				}
			}
		})
	}
}
