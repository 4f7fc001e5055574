package podnet

import (
	"errors"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/proa-project/proa/internal/network/netnstest"
)

func TestPodsHaveAnAddressOfEachFamily(t *testing.T) {
	m, _ := newHostPair(t, 1500)
	nsA, a := m.pod(t, "a", HostPort{Protocol: "tcp", HostPort: 38090, ContainerPort: 80}, HostPort{Protocol: "tcp", HostIP: netip.IPv4Unspecified(), HostPort: 38091, ContainerPort: 80})
	nsB, b := m.pod(t, "b")
	node := m.network.NodeAddrs()
	for i := range node {
		for _, c := range []struct {
			from, to string
			seen     netip.Addr
		}{
			{nsA, netip.AddrPortFrom(b[i], 80).String(), a[i]},
			{m.path, netip.AddrPortFrom(b[i], 80).String(), node[i]},
			{nsB, netip.AddrPortFrom(node[i], 38090).String(), b[i]},
		} {
			if got := greetFrom(t, c.from, c.to); got != c.seen.String() {
				t.Errorf("%s to %s is seen as %s, want %s", c.from, c.to, got, c.seen)
			}
		}
	}
	if got := greetFrom(t, nsA, netip.AddrPortFrom(node[1], 38090).String()); got == a[1].String() {
		t.Errorf("a pod reaches itself with its own source %s; the reply can't come back that way", got)
	}
	within(t, m.path, func() error {
		_, err4 := greet(netip.AddrPortFrom(node[0], 38091).String())
		if _, err6 := tryGreet(netip.AddrPortFrom(node[1], 38091).String()); err4 != nil || err6 == nil {
			t.Errorf("a port of 0.0.0.0 alone: %v by IPv4, %v by IPv6", err4, err6)
		}
		if _, err := greet("[::1]:38090"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a host port on ::1: %v, want ECONNREFUSED, so that clients try 127.0.0.1", err)
		}
		wantRejected(t, netip.MustParseAddr("fd00:10:42::77"))
		return nil
	})
}

// Linux ignores router advertisements once it forwards packets itself, unless it is configured not to.
func TestRouterAdvertisementsWithForwarding(t *testing.T) {
	within(t, netnstest.New(t, "machine"), func() error {
		err := errors.Join(setIPv6("lo", "accept_ra", "1"), ForwardIPv6())
		accepts, _ := os.ReadFile(ipv6Settings + "/lo/accept_ra")
		forwards, _ := os.ReadFile(ipv6Settings + "/all/forwarding")
		if got := strings.TrimSpace(string(accepts)) + strings.TrimSpace(string(forwards)); got != "21" {
			t.Errorf("accept_ra and forwarding are %s, want 2 and 1", got)
		}
		return err
	})
}
