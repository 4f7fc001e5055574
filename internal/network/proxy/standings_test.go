package proxy

import (
	"net/netip"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/standing"
)

// clusterPool returns the endpoints of a Service's cluster IP.
func clusterPool(s *v1.Service, all []*discovery.EndpointSlice, node Node) string {
	rules := Compile(s, all, node)
	at := Frontend{OneAddress, netip.MustParseAddr(s.Spec.ClusterIP), v1.ProtocolTCP, 80}
	return strings.ReplaceAll(strings.Join(texts(rules.Pools[rules.Frontends[at].Pool].Endpoints), " "), ":80", "")
}

func TestAServiceUsesItsEndpointsWithTheBestStanding(t *testing.T) {
	node := here
	node.Zone = "near"
	node.Standings = standing.Table{
		"recovering": {Standing: standing.Recovering}, "stopping": {Standing: standing.Stopping},
		"silent": {Standing: standing.Silent, Ranges: []netip.Prefix{netip.MustParsePrefix("10.42.3.0/24")}},
	}
	const good, recovering, stopping, silent = "10.42.0.1@good", "10.42.1.1@recovering", "10.42.2.1@stopping", "10.42.3.1@silent"

	type change func(first, second *discovery.Endpoint)
	zone := func(name string) *discovery.EndpointHints {
		return &discovery.EndpointHints{ForZones: []discovery.ForZone{{Name: name}}}
	}
	hint := func(first, second *discovery.Endpoint) { first.Hints, second.Hints = zone("far"), zone("near") }
	terminate := func(first, _ *discovery.Endpoint) {
		first.Conditions = discovery.EndpointConditions{Ready: new(false), Terminating: new(true)}
	}
	for name, c := range map[string]struct {
		endpoints []string
		change    change
		want      string
	}{
		"all":                   {[]string{good, recovering, stopping, silent}, nil, "10.42.0.1"},
		"no good one":           {[]string{recovering, stopping, silent}, nil, "10.42.1.1"},
		"stopping or silent":    {[]string{stopping, silent}, nil, "10.42.2.1"},
		"no other":              {[]string{silent, "10.42.3.2@silent"}, nil, "10.42.3.1 10.42.3.2"},
		"the other is unready":  {[]string{good, silent}, func(e, _ *discovery.Endpoint) { e.Conditions.Ready = new(false) }, "10.42.3.1"},
		"the other terminates":  {[]string{good, silent}, terminate, "10.42.0.1"},
		"ready, but recovering": {[]string{good, recovering}, terminate, "10.42.1.1"},
		"without node names":    {[]string{good, silent}, func(a, b *discovery.Endpoint) { a.NodeName, b.NodeName = nil, nil }, "10.42.0.1"},
		"the zone is silent":    {[]string{good, silent}, hint, "10.42.0.1"},
	} {
		all := slicesFor(c.endpoints)
		if c.change != nil {
			c.change(&all[0].Endpoints[0], &all[0].Endpoints[1])
		}
		if got := clusterPool(service("web", "10.43.0.5"), all, node); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOtherNodesCannotTakeANodesOwnPodsFromIt(t *testing.T) {
	for _, c := range []struct {
		accused bool
		ready   v1.ConditionStatus
		want    string
	}{{true, v1.ConditionTrue, "10.42.0.2"}, {true, v1.ConditionFalse, ""}, {false, v1.ConditionTrue, ""}} {
		pods := cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
		pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "d", Name: "p", UID: "u"}}
		pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: c.ready}}
		if err := pods.Add(pod); err != nil {
			t.Fatal(err)
		}
		p := &Proxy{pods: corelisters.NewPodLister(pods), node: here}
		p.node.accused = c.accused

		cached := slicesFor([]string{"10.42.0.2"})[0]
		cached.Namespace = "d"
		cached.Endpoints[0].TargetRef = &v1.ObjectReference{Name: "p", UID: "u"}
		cached.Endpoints[0].Conditions = discovery.EndpointConditions{Ready: new(false), Serving: new(false)}
		s := service("web", "10.43.0.5", func(s *v1.Service) { s.Spec.Selector = map[string]string{"app": "web"} })
		if got := clusterPool(s, p.withOwnPods(s, []*discovery.EndpointSlice{cached}), p.node); got != c.want {
			t.Errorf("accused %v, Ready %s: got %q, want %q", c.accused, c.ready, got, c.want)
		}
		if cached.Endpoints[0].Conditions.Ready == nil {
			t.Error("the cached EndpointSlice was modified")
		}
	}
}
