package dns

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/proa-project/proa/internal/kube/corefile"
)

// serveUDP runs the library's server on a loopback socket that wrap may replace, and returns a client's connection.
func serveUDP(t *testing.T, handler dns.HandlerFunc, wrap func(*net.UDPConn) net.PacketConn) net.Conn {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(t, err)
	start(t, func(ctx context.Context) error {
		return runServer(ctx, &dns.Server{PacketConn: wrap(socket), Handler: handler})
	})
	client, err := net.Dial("udp", socket.LocalAddr().String())
	check(t, err)
	t.Cleanup(func() { _ = client.Close() })
	check(t, client.SetDeadline(time.Now().Add(time.Minute)))
	return client
}

func roundTrip(t *testing.T, client net.Conn, packet []byte) []byte {
	t.Helper()
	_, err := client.Write(packet)
	check(t, err)
	response := make([]byte, dns.MaxMsgSize)
	n, err := client.Read(response)
	check(t, err)
	return response[:n]
}

func packQuery(t *testing.T, name string, qtype uint16, edns bool) []byte {
	q := new(dns.Msg).SetQuestion(name, qtype)
	if edns {
		q.SetEdns0(udpSize, true)
	}
	packet, err := q.Pack()
	check(t, err)
	return packet
}

func TestInlineResponsesEqualTheLibrarys(t *testing.T) {
	zone := testZone(t)
	s := newServer(Settings{Domain: zone.Domain, ClusterRanges: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}},
		zone.Catalog, slog.New(slog.DiscardHandler))
	check(t, s.load(corefile.Default(zone.Domain)))
	for _, b := range *s.blocks.Load() {
		b.LoadBalance = false
	}
	handler := func(w dns.ResponseWriter, q *dns.Msg) { s.serve(t.Context(), w, q) }
	library := serveUDP(t, handler, func(c *net.UDPConn) net.PacketConn { return c })
	inline := serveUDP(t, handler, func(c *net.UDPConn) net.PacketConn { return s.newInlineConn(t.Context(), c) })

	random := rand.New(rand.NewPCG(1, 2))
	names := []string{"web.default.svc.cluster.local.", "WEB.default.svc.cluster.local.", "none.default.svc.cluster.local.", "a.example."}
	for range 1000 {
		qtype := []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeSRV, dns.TypeAXFR}[random.IntN(4)]
		packet := packQuery(t, names[random.IntN(len(names))], qtype, random.IntN(2) == 0)
		switch random.IntN(4) {
		case 0:
			packet[2+random.IntN(10)] ^= 1 << random.IntN(7) // in the header; the top bit would make it a response
		case 1:
			packet[random.IntN(len(packet))] ^= 1 << random.IntN(7)
		case 2:
			packet = packet[:12+random.IntN(len(packet)-12)]
		}

		var got, want dns.Msg
		check(t, got.Unpack(roundTrip(t, inline, packet)))
		check(t, want.Unpack(roundTrip(t, library, packet)))
		for _, rr := range slices.Concat(got.Ns, want.Ns) {
			if soa, ok := rr.(*dns.SOA); ok {
				soa.Serial = 0 // the time
			}
		}
		if got.String() != want.String() {
			t.Fatalf("the response to %x is\n%s\nwant\n%s", packet, &got, &want)
		}
	}
}

func TestAWaitingQueryHoldsUpNoOther(t *testing.T) {
	asked, release := make(chan struct{}, 16), make(chan struct{})
	serveHandler(t, "127.153.0.2", func(w dns.ResponseWriter, q *dns.Msg) {
		asked <- struct{}{}
		<-release
		reply := new(dns.Msg).SetReply(q)
		header := dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
		reply.Answer = []dns.RR{&dns.A{Hdr: header, A: net.IPv4(192, 0, 2, 1)}}
		_ = w.WriteMsg(reply)
	})
	server := serveCluster(t, testClient(t), func(*Config) {}, netip.MustParseAddr("127.153.0.2"))
	client, err := dns.Dial("udp", server)
	check(t, err)
	defer client.Close()
	check(t, client.SetDeadline(time.Now().Add(time.Minute)))

	waiting := []string{"a.example.", "outside.default.svc.cluster.local."}
	for _, name := range waiting {
		check(t, client.WriteMsg(new(dns.Msg).SetQuestion(name, dns.TypeA)))
		<-asked
	}
	ask(t, udp, server, "A", "web.default.svc.cluster.local")
	close(release)
	for range waiting {
		m, err := client.ReadMsg()
		if check(t, err); !slices.Equal(addressesIn(m), []string{"192.0.2.1"}) {
			t.Errorf("got\n%s\nwant the upstream server's address", m)
		}
	}
}

func TestTheReaderWaitsForNoLookup(t *testing.T) {
	zone := testZone(t)
	for name, want := range map[string]string{"web.default.svc.cluster.local.": "10.43.7.7", HostName + ".": "192.0.2.1"} {
		s := newServer(Settings{Domain: zone.Domain, ClusterRanges: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}},
			zone.Catalog, slog.New(slog.DiscardHandler))
		check(t, s.load(corefile.Default(zone.Domain)))
		check(t, s.lookups.Acquire(t.Context(), maxLookups))
		release := make(chan struct{})
		s.nodeAddrs = func(string) []netip.Addr {
			<-release
			return []netip.Addr{netip.MustParseAddr("192.0.2.1")}
		}
		handler := func(w dns.ResponseWriter, q *dns.Msg) { s.serve(t.Context(), w, q) }
		client := serveUDP(t, handler, func(c *net.UDPConn) net.PacketConn { return s.newInlineConn(t.Context(), c) })

		_, err := client.Write(packQuery(t, name, dns.TypeA, false))
		check(t, err)
		var first dns.Msg
		check(t, first.Unpack(roundTrip(t, client, packQuery(t, "a.example.", dns.TypeAXFR, false))))
		if first.Rcode != dns.RcodeRefused {
			t.Errorf("while %s waits, the next query gets\n%s\nwant REFUSED", name, &first)
		}

		close(release)
		s.lookups.Release(maxLookups)
		second, err := (&dns.Conn{Conn: client}).ReadMsg()
		if check(t, err); !slices.Equal(addressesIn(second), []string{want}) {
			t.Errorf("%s: got\n%s\nwant %s", name, second, want)
		}
	}
}

func TestTheLibraryTakesOverAfterASlowAnswer(t *testing.T) {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(t, err)
	defer socket.Close()
	check(t, socket.SetDeadline(time.Now().Add(time.Minute)))
	client, err := net.Dial("udp", socket.LocalAddr().String())
	check(t, err)
	defer client.Close()
	conn := &inlineConn{UDPConn: socket, respond: func(_ peer, q *dns.Msg) *dns.Msg {
		time.Sleep(2 * slowAnswer)
		return new(dns.Msg).SetReply(q)
	}}

	first, second := packQuery(t, "first.", dns.TypeA, false), packQuery(t, "second.", dns.TypeA, false)
	for _, packet := range [][]byte{first, second} {
		_, err := client.Write(packet)
		check(t, err)
	}
	got := make([]byte, dns.MinMsgSize)
	n, _, err := conn.ReadFrom(got)
	if err != nil || !bytes.Equal(got[:n], second) {
		t.Errorf("the library got %x, %v; want the second query, %x", got[:n], err, second)
	}
}
