package nodenet

import (
	"context"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/kube/standing"
	"github.com/proa-project/proa/internal/network/liveness"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/network/proxy"
)

var routedPeers = map[string]podnet.Peer{
	"a": {Pods: netip.MustParsePrefix("10.42.1.0/24"), SecondPods: netip.MustParsePrefix("fd00:42:1::/64")},
	"b": {Pods: netip.MustParsePrefix("10.42.2.0/23")},
	"c": {Pods: netip.MustParsePrefix("10.42.4.0/24")},
}

func TestAStopNoticeConcernsOnlyTheNodesOwnAddresses(t *testing.T) {
	var nodes []*v1.Node
	for _, name := range []string{"a", "usurper"} { // the second has no route, because it claims the first one's pod CIDR
		n := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1.NodeSpec{PodCIDRs: []string{"10.42.1.0/24"}}}
		n.Annotations = map[string]string{standing.StopAnnotation: standing.StopNotice(n)}
		n.Status.DaemonEndpoints.KubeletEndpoint.Port = 10250
		nodes = append(nodes, n)
	}

	for builtIn, ofPod := range map[bool]standing.Standing{true: standing.Stopping, false: standing.Good} {
		table := withStopping(standing.Table{}, livenessPeers(Config{BuiltInIPAM: builtIn}, nodes, routedPeers))
		of := func(addr string) standing.Standing { return table.Of("", netip.MustParseAddr(addr)) }
		got := []standing.Standing{table["usurper"].Standing, of("10.42.1.1"), of("fd00:42:1::1"), of("10.42.1.2")}
		if want := []standing.Standing{standing.Good, standing.Stopping, standing.Stopping, ofPod}; !slices.Equal(got, want) {
			t.Errorf("built-in IPAM %v: got %v, want %v", builtIn, got, want)
		}
	}
}

func TestBusiestSumsTheConnectionsToEachNode(t *testing.T) {
	connections := map[netip.Addr]int{}
	for addr, count := range map[string]int{"10.42.1.5": 2, "fd00:42:1::5": 2, "10.42.3.9": 5, "10.42.0.2": 99, "192.0.2.1": 99} {
		connections[netip.MustParseAddr(addr)] = count
	}
	if got, want := busiest(connections, routedPeers), []string{"b", "a"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAReportThatLapsesDuringStartupIsTakenBack(t *testing.T) {
	monitor := liveness.New(liveness.Config{File: filepath.Join(t.TempDir(), "missing")})
	n := &Network{liveness: monitor, proxy: &proxy.Proxy{}, firstReport: "a=silent"}
	n.cfg.Cluster = &config.Cluster{Node: "self"}
	report := n.firstReport
	f := &standingFollower{Network: n, announce: func(_, value string) { report = value }}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	f.run(ctx)
	if report != "" {
		t.Errorf("the Node still reports %q", report)
	}
}
