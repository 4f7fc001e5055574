package localhost

import (
	"net"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/portowner"
	"github.com/proa-project/proa/internal/sys/heldsocket"
)

func canBindWildcard(port string) bool {
	l, err := net.Listen("tcp", ":"+port)
	return err == nil && l.Close() == nil
}

func TestPortsOfHostNetworkPodsAreFreed(t *testing.T) {
	routes := route(v1.ProtocolTCP, 80, "127.0.0.2")
	f := forwarder(t, "default/web", routes)
	want := func(when string, local uint16, free string) {
		t.Helper()
		err := f.Set("default/web", routes)
		if got := f.Forwards(); (err != nil) != (local == 0) || local != 0 && got[0].Local != local {
			t.Errorf("%s: got %v, %v; want port %d", when, got, err, local)
		}
		if !canBindWildcard(free) {
			t.Errorf("%s: port %s is taken", when, free)
		}
	}

	routes[0].Direct = true
	want("the Service's own pod listens", 80, "80")
	routes[0].Direct = false
	want("that pod is gone", 80, "8080")
	if canBindWildcard("80") {
		t.Error("that pod is gone, but nothing listens")
	}
	f.Reserve(wanting(nodemeta.HostNetwork, 80))
	want("another pod declares the port", 8080, "80")
	f.Reserve(wanting(nodemeta.HostNetwork, 80, 8080))
	want("it declares the fallback too", 0, "8080")
}

// The hostNetwork pods of an isolated or rootless cluster are not on the host's network.
func TestPodsInAnotherNamespaceFreeNoPort(t *testing.T) {
	f := New(func(domain, typ int) (int, error) { return unix.Socket(domain, typ|unix.SOCK_CLOEXEC, 0) }, heldsocket.Group{})
	defer f.Close()
	routes := route(v1.ProtocolTCP, 80, "127.0.0.2")
	routes[0].Direct = true
	f.Reserve(wanting(nodemeta.HostNetwork, 80))
	if err := f.Set("default/web", routes); err != nil || canBindWildcard("80") {
		t.Errorf("port 80 is not served: %v", err)
	}
}

func wanting(kind nodemeta.PortKind, ports ...uint16) (claims []portowner.Claim) {
	for _, port := range ports {
		c := portowner.Claim{Kind: kind, Name: "other", Addr: netip.IPv4Unspecified(), Protocol: v1.ProtocolTCP, Port: port}
		claims = append(claims, c)
	}
	return claims
}

func TestARelayYieldsToEveryOtherKindOfClaim(t *testing.T) {
	routes := route(v1.ProtocolTCP, 5432, "127.0.0.2")
	f := forwarder(t, "default/web", routes)
	for _, kind := range portowner.Precedence[:slices.Index(portowner.Precedence, portowner.Relay)] {
		losers := f.Reserve(wanting(kind, 5432))
		err := f.Set("default/web", routes)
		conflicts := f.Conflicts()
		if len(losers) != 1 || err == nil || len(conflicts) != 1 || conflicts[0].Owner.Kind != kind || !canBindWildcard("5432") {
			t.Errorf("%s: got the losers %v, the error %v and the conflicts %v; want the relay to lose", kind, losers, err, conflicts)
		}

		f.Reserve(nil)
		if err := f.Set("default/web", routes); err != nil || len(f.Conflicts()) > 0 {
			t.Errorf("after the %s has gone: got %v and %v, want the relay back", kind, err, f.Conflicts())
		}
	}
}
