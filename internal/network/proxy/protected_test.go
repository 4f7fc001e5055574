package proxy

import (
	"fmt"
	"net/netip"
	"runtime"
	"testing"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/nft"
)

func externalIP(ip string, port int32) func(*v1.Service) {
	return func(s *v1.Service) { s.Spec.ExternalIPs, s.Spec.Ports[0].Port = []string{ip}, port }
}

func TestServicesCannotTakeProtectedAddresses(t *testing.T) {
	api := slicesFor([]string{"10.42.0.1"})
	api[0].Name, api[0].Ports[0].Port = apiServiceName, new(int32(6443))
	server := &v1.Node{Status: v1.NodeStatus{Addresses: []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: "10.42.0.1"}}}}
	server.Annotations = map[string]string{"host": "192.0.2.9"}
	node := here
	node.HostAddresses = []netip.Addr{netip.MustParseAddr("203.0.113.2")}
	node.Protected = protectedOf(Config{
		Pods: []netip.Prefix{netip.MustParsePrefix("10.42.0.0/16")}, ReservedPorts: []uint16{10250, 30080}, APIServers: []netip.AddrPort{netip.MustParseAddrPort("198.51.100.1:443")},
		HostAnnotation: "host",
	}, []*v1.Node{server}, api)
	for name, c := range map[string]struct {
		change   func(*v1.Service)
		rejected bool
	}{
		"the API's endpoint":              {externalIP("10.42.0.1", 6443), true},
		"the API on its host's address":   {externalIP("192.0.2.9", 6443), true},
		"the API's load balancer":         {externalIP("198.51.100.1", 443), true},
		"the API of another node":         {externalIP("192.0.2.9", 10250), true},
		"an unlisted address of the host": {externalIP("203.0.113.2", 10250), true},
		"another port of that address":    {externalIP("203.0.113.2", 443), false},
		"a reserved node port":            {nodePort, true},
		"a pod":                           {externalIP("10.42.0.7", 80), true},
		"loopback":                        {externalIP("127.0.0.53", 53), true},
		"another port of a node":          {externalIP("10.42.0.1", 443), false},
		"the API's port elsewhere":        {externalIP("198.51.100.7", 6443), false},
	} {
		r := Compile(service("s", "10.43.0.7", c.change), nil, node)
		if (r.Rejected != nil) != c.rejected || (len(r.Frontends) == 1) != c.rejected {
			t.Errorf("%s: %v, frontends %v", name, r.Rejected, r.Frontends)
		}
	}
}

func TestExternalIPDoesNotAffectReservedPortsClusterIPsOrEndpoints(t *testing.T) {
	w := newTables(t, 2)
	w.models = []*model{newModel(tableID(nft.IPv4, "test"), nft.IPv4, []netip.Prefix{netip.MustParsePrefix("10.42.0.0/16")}, 6443)}
	w.Serve(w.Path, "api", ":6443")
	w.Serve(w.Pods[1], "web", ":80")
	w.put(service("a1", "10.43.0.1", externalIP(netnstest.NodeAddr, 6443)), netnstest.PodAddr(1))
	w.put(service("a2", "10.43.0.2", externalIP("10.42.0.1", 6443)))
	w.put(service("a3", "10.43.0.3", externalIP("10.43.0.9", 80)))
	w.put(service("a4", "10.43.0.4", externalIP(netnstest.PodAddr(1), 80)))
	w.put(service("younger", "10.43.0.9"), netnstest.PodAddr(1))
	for addr, want := range map[string]string{netnstest.NodeAddr + ":6443": "api", "10.42.0.1:6443": "api", "10.43.0.9:80": "web"} {
		if got, _, err := netnstest.Ask(w.Pods[0], addr); got != want {
			t.Errorf("%s: %q, %v; want %s", addr, got, err, want)
		}
	}
}

// large returns a load balancer with lists of these lengths.
func large(ports, externalIPs, sourceRanges, endpoints int) (*v1.Service, []*discovery.EndpointSlice) {
	addr := func(first, i int) string { return fmt.Sprintf("%d.%d.%d.%d", first, i>>15, i>>7&255, i&127*2) }
	s, slice := service("large", "10.43.0.7", balancer()), &discovery.EndpointSlice{AddressType: discovery.AddressTypeIPv4}
	s.Spec.Ports = nil
	for i := range int32(ports) {
		name := fmt.Sprint("p", i)
		s.Spec.Ports = append(s.Spec.Ports, v1.ServicePort{Name: name, Protocol: v1.ProtocolTCP, Port: i + 1})
		slice.Ports = append(slice.Ports, discovery.EndpointPort{Name: &name, Port: new(i + 1)})
	}
	for i := range externalIPs {
		s.Spec.ExternalIPs = append(s.Spec.ExternalIPs, addr(11, i))
	}
	for i := range sourceRanges {
		s.Spec.LoadBalancerSourceRanges = append(s.Spec.LoadBalancerSourceRanges, addr(12, i)+"/32")
	}
	for i := range endpoints {
		slice.Endpoints = append(slice.Endpoints, discovery.Endpoint{Addresses: []string{addr(13, i)}})
	}
	return s, []*discovery.EndpointSlice{slice}
}

func TestLargeServicesCostLinearMemory(t *testing.T) {
	for name, n := range map[string][4]int{"ports and source ranges": {200, 0, 5000, 0}, "external IPs": {0, 2000, 0, 0}, "endpoints": {0, 0, 0, 5000}} {
		cost := func(scale int) uint64 {
			s, slices := large(max(1, n[0]*scale), n[1]*scale, n[2]*scale, max(1, n[3]*scale))
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			r := Compile(s, slices, here)
			testModels()[0].setService("s", "s", r)
			runtime.ReadMemStats(&after)
			if r.Rejected != nil {
				t.Error(r.Rejected)
			}
			t.Logf("%s at %d×: %d KiB allocated", name, scale, (after.TotalAlloc-before.TotalAlloc)>>10)
			return after.TotalAlloc - before.TotalAlloc
		}
		if one, ten := cost(1), cost(10); one > 30<<20 || ten > 16*one {
			t.Errorf("%s: %d bytes at 1× and %d at 10×", name, one, ten)
		}
	}
}

func TestAServiceBeyondALimitGetsNoRules(t *testing.T) {
	for name, n := range map[string][3]int{"ports": {maxPorts + 1, 0, 0}, "frontends": {1000, 1000, 0}, "targets": {1000, 0, 1000}, "sticky targets": {10, 0, 1000}} {
		s, slices := large(n[0], n[1], 0, n[2])
		if name == "sticky targets" {
			sticky(s)
		}
		if r := Compile(s, slices, here); r.Rejected == nil || len(r.Frontends)+len(r.Pools) > 0 {
			t.Errorf("%s: %v, %d frontends", name, r.Rejected, len(r.Frontends))
		}
	}
}
