package publish

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/config/nodespec"
)

func TestDatagramsReachTheNode(t *testing.T) {
	node, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	at := netip.MustParseAddrPort(node.LocalAddr().String())
	host := netip.AddrPortFrom(at.Addr().Next(), at.Port())
	// The second mapping is the node's own port, which must not be bound again.
	ports := []nodespec.Port{{Host: host, Node: at.Port(), UDP: true}, {Host: at, Node: at.Port(), UDP: true}}
	if err := Start(t.Context(), Config{Ports: ports, Node: []netip.Addr{at.Addr()}, Go: new(errgroup.Group).Go}); err != nil {
		t.Fatal(err)
	}
	if _, err := node.WriteToUDPAddrPort([]byte("ping"), host); err != nil {
		t.Fatal(err)
	}
	_ = node.SetReadDeadline(time.Now().Add(time.Minute))
	got := make([]byte, 4)
	if _, err := node.Read(got); err != nil || string(got) != "ping" {
		t.Errorf("got %q, %v", got, err)
	}
}
