package proxy

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestWhatTheFloatingIPServes(t *testing.T) {
	local := func(s *v1.Service, _ *Node) { s.Spec.ExternalTrafficPolicy = v1.ServiceExternalTrafficPolicyLocal }
	preferLocal := func(s *v1.Service, _ *Node) { s.Annotations = map[string]string{preferLocalAnnotation: "true"} }
	restricted := func(s *v1.Service, _ *Node) { s.Spec.LoadBalancerSourceRanges = []string{"203.0.113.0/24"} }
	nothing := func(*v1.Service, *Node) {}
	const masqueraded, direct = "10.42.0.2:80; masqueraded", "10.42.0.2:80; the cluster itself: 10.42.0.2:80"

	for name, c := range map[string]struct {
		change           func(*v1.Service, *Node)
		status, endpoint string
		want             string
	}{
		"a public load balancer":    {nothing, "192.0.2.100, 10.42.0.1", "here", masqueraded},
		"a status that lacks it":    {nothing, "10.42.1.1", "here", masqueraded},
		"a private one":             {func(_ *v1.Service, n *Node) { n.Public = false }, "192.0.2.100, 10.42.0.1", "here", ""},
		"a dedicated address":       {nothing, "10.42.255.1", "here", ""},
		"another controller's":      {func(s *v1.Service, _ *Node) { s.Status.Conditions = nil }, "192.0.2.7", "here", ""},
		"source ranges":             {restricted, "192.0.2.100", "here", masqueraded + "; only from 203.0.113.0/24"},
		"Local, with an endpoint":   {local, "10.42.0.1", "here", direct},
		"Local, without one":        {local, "10.42.1.1", "there", direct + "; masqueraded"},
		"preferred, with one":       {preferLocal, "10.42.0.1", "here", direct},
		"preferred, but without it": {preferLocal, "10.42.0.1", "there", masqueraded},
	} {
		node := Node{Name: "here", Addresses: []netip.Addr{netip.MustParseAddr("10.42.0.1")}, Public: true}
		node.Floating = netip.MustParseAddr("192.0.2.100")
		node.Protected = protectedOf(Config{Pods: []netip.Prefix{netip.MustParsePrefix("10.42.0.0/16")}},
			[]*v1.Node{{Spec: v1.NodeSpec{PodCIDRs: []string{"10.42.0.0/23"}}}}, nil)

		s := &v1.Service{Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, ClusterIP: "10.43.0.1", ClusterIPs: []string{"10.43.0.1"},
			Ports: []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: 80}},
		}}
		for ip := range strings.SplitSeq(c.status, ", ") {
			s.Status.LoadBalancer.Ingress = append(s.Status.LoadBalancer.Ingress, v1.LoadBalancerIngress{IP: ip})
		}
		s.Status.Conditions = []metav1.Condition{{Type: nodeAddressesCondition, Message: c.status}}
		c.change(s, &node)
		slice := &discovery.EndpointSlice{
			AddressType: discovery.AddressTypeIPv4, Ports: []discovery.EndpointPort{{Port: new(int32(80))}},
			Endpoints: []discovery.Endpoint{{Addresses: []string{"10.42.0.2"}, NodeName: &c.endpoint}},
		}

		_, got, _ := strings.Cut(describeRules(Compile(s, []*discovery.EndpointSlice{slice}, node)), "192.0.2.100 TCP:80 ─▶ ")
		if got, _, _ = strings.Cut(got, "\n"); !strings.HasPrefix(got, c.want) || strings.Contains(got[len(c.want):], "masq") ||
			(c.want == "" && got != "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestHealthChecksFailOnAHostThatIsCutOff(t *testing.T) {
	config := Config{CutOff: func() bool { return true }}
	if (&Proxy{config: config}).eligible() {
		t.Error("the node is eligible for load balancers")
	}

	w := httptest.NewRecorder()
	(&healthServer{cutOff: config.isCutOff, check: HealthCheck{LocalEndpoints: 1}}).ServeHTTP(w, nil)
	if w.Code != http.StatusServiceUnavailable {
		t.Errorf("a Service's health check responds with %d, want 503", w.Code)
	}
}
