package template

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/cidrs"
)

var (
	templatePods     = netip.MustParsePrefix("10.42.0.0/16")
	templateServices = netip.MustParsePrefix("10.43.0.0/16")
)

func TestACopyLeavesTheRangesThatTheHostReaches(t *testing.T) {
	both := []netip.Prefix{templatePods, templateServices}
	for name, c := range map[string]struct {
		taken     host.TakenRanges
		requested cidrs.Moves
		want      string
	}{
		"a template on the host":  {host.TakenRanges{Reachable: both}, nil, "map[10.42.0.0/16:10.44.0.0/16 10.43.0.0/16:10.45.0.0/16]"},
		"an isolated template":    {host.TakenRanges{Reachable: both[:1], Listed: both}, nil, "map[10.42.0.0/16:10.44.0.0/16]"},
		"a backup from elsewhere": {host.TakenRanges{}, nil, "map[]"},
		"a requested range":       {host.TakenRanges{}, cidrs.Moves{templatePods: netip.MustParsePrefix("10.9.0.0/16")}, "10.9.0.0/16]"},
		"one that is in use":      {host.TakenRanges{}, cidrs.Moves{templatePods: templateServices}, "is in use"},
	} {
		if got := fmt.Sprint(chooseMoves(both, c.requested, c.taken)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestNoObjectOfACopyReportsAnAddressOfItsTemplate(t *testing.T) {
	const networking = "apiVersion: networking.k8s.io/v1, "
	all := parse(t,
		aNode+"metadata: {annotations: {proa.dev/dns: '10.42.0.1:53'}}, spec: {podCIDR: 10.42.0.0/24, podCIDRs: [10.42.0.0/24]}, "+
			"status: {addresses: [{address: 10.42.0.1}]}",
		aPod+"status: {podIP: 10.42.0.5, podIPs: [{ip: 10.42.0.5}], hostIP: 10.42.0.1, hostIPs: [{ip: 10.42.0.1}]}",
		"apiVersion: v1, kind: Service, spec: {clusterIP: 10.43.0.7, clusterIPs: [10.43.0.7], externalIPs: [10.42.0.1]}, "+
			"status: {loadBalancer: {ingress: [{ip: 10.42.255.1}]}}",
		"apiVersion: v1, kind: Endpoints, subsets: [{addresses: [{ip: 10.42.0.1}], notReadyAddresses: [{ip: 10.42.0.2}]}]",
		"apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, endpoints: [{addresses: [10.42.0.1]}]",
		networking+"kind: Ingress, status: {loadBalancer: {ingress: [{ip: 10.42.0.1}]}}",
		networking+"kind: IPAddress, metadata: {name: 10.43.0.7}",
		networking+"kind: ServiceCIDR, spec: {cidrs: [10.43.0.0/16]}",
		networking+"kind: NetworkPolicy, spec: {egress: [{to: [{ipBlock: {cidr: 10.42.0.0/16, except: [10.42.1.0/24]}}]}]}",
	)
	moves := cidrs.Moves{templatePods: netip.MustParsePrefix("10.44.0.0/16"), templateServices: netip.MustParsePrefix("10.45.0.0/16")}

	renumber(all, moves)
	for key, object := range all {
		if text := fmt.Sprint(key, object); strings.Contains(text, "10.42.") || strings.Contains(text, "10.43.") {
			t.Errorf("an address of the template is left in %s", text)
		}
	}
	if len(all) != 9 || all["10.45.0.7"] == nil {
		t.Errorf("got %v, want every object, and the IPAddress under its new name", all)
	}
}

func TestACopyNamesTheObjectsThatStoreAServiceIP(t *testing.T) {
	all := parse(t, "apiVersion: v1, kind: Service, spec: {clusterIPs: [10.43.0.7]}",
		"apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: has}, data: {url: 'http://10.43.0.7:80'}",
		"apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: lacks}, data: {url: 'http://10.43.0.70'}",
		"apiVersion: v1, kind: Secret, metadata: {namespace: a, name: has}, data: {host: MTAuNDMuMC43}",
		"apiVersion: v1, kind: Service, spec: {clusterIPs: [10.43.0.8]}, metadata: {namespace: a, name: fixed, "+
			`annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"spec":{"clusterIP":"10.43.0.8"}}'}}`,
		aPod+"metadata: {namespace: a, name: has}, spec: {hostAliases: [{ip: 10.43.0.7}]}")
	got := storedServiceIPs(all, cidrs.Moves{templateServices: netip.MustParsePrefix("10.45.0.0/16")})
	if want := []string{"ConfigMap a/has", "Secret a/has", "pod a/has", "the manifest of Service a/fixed"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestACopyKeepsTheRangesThatItsStateHas(t *testing.T) {
	before := config.Cluster{Node: "n", Template: "base", Ranges: cidrs.Ranges{Cluster: templatePods, Service: templateServices}}
	moved := moveCluster(before, cidrs.Moves{
		templatePods: netip.MustParsePrefix("10.44.0.0/16"), templateServices: netip.MustParsePrefix("10.45.0.0/16"),
	})
	for _, inState := range []config.Cluster{before, moved} {
		all := parse(t, fmt.Sprintf("apiVersion: v1, kind: Node, metadata: {name: n1}, spec: {podCIDR: %s}", inState.PodRanges()[0]),
			fmt.Sprintf("apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, spec: {cidrs: [%s]}", inState.Ranges.Service))
		got := withRangesOfState(before, moved, all)
		if !slices.Equal(got.Ranges.All(), inState.Ranges.All()) || !slices.Equal(got.FormerRanges, inState.FormerRanges) {
			t.Errorf("got %v, want the ranges of %v", got, inState)
		}
		if got := withRangesOfState(before, config.Cluster{}, all); !slices.Equal(got.Ranges.All(), before.Ranges.All()) {
			t.Errorf("without an earlier move: got %v", got)
		}
	}
}
