package proxy

import (
	"net/netip"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestPortsOnLocalhost(t *testing.T) {
	node := Node{Addresses: []netip.Addr{netip.MustParseAddr("10.42.0.1")}, Protected: Protected{Ports: reservedClaims([]uint16{6443})}}
	for name, c := range map[string]struct {
		change func(*v1.Service)
		want   []uint16
	}{
		"without reserved and SCTP ports": {func(*v1.Service) {}, []uint16{80, 53}},
		"ranges that admit the node":      {func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = []string{" 10.0.0.0/8"} }, []uint16{80, 53}},
		"ranges that exclude the node":    {func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"} }, nil},
		"another load balancer":           {func(s *v1.Service) { s.Status.LoadBalancer.Ingress[0].IP = "192.0.2.9" }, nil},
		"no address":                      {func(s *v1.Service) { s.Status.LoadBalancer.Ingress, s.Status.Conditions[0].Message = nil, "" }, nil},
		"no longer a load balancer":       {func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeClusterIP }, nil},
	} {
		s := &v1.Service{
			Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, ClusterIP: "10.43.0.5", Ports: []v1.ServicePort{
				{Protocol: v1.ProtocolTCP, Port: 80}, {Protocol: v1.ProtocolUDP, Port: 53}, {Protocol: v1.ProtocolTCP, Port: 6443}, {Protocol: v1.ProtocolSCTP, Port: 99},
			}},
			Status: v1.ServiceStatus{
				LoadBalancer: v1.LoadBalancerStatus{Ingress: []v1.LoadBalancerIngress{{IP: "10.42.0.1"}}},
				Conditions:   []metav1.Condition{{Type: nodeAddressesCondition, Message: "10.42.0.1"}},
			},
		}
		c.change(s)
		var got []uint16
		for _, r := range localhostRoutes(s, node, nil) {
			got = append(got, r.Number)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: ports %v, want %v", name, got, c.want)
		}
	}
}
