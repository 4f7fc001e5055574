package dns

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// The first resolver may be the only one that knows internal names, so one pod's query must not divert all others.
func TestAResolverThatRespondsOverUDPStaysFirst(t *testing.T) {
	for name, client := range map[string]dns.Client{"www.example.com": tcp, "big.example.com": udp, "bogus.example.com": udp} {
		t.Run(name, func(t *testing.T) {
			first := &elsewhere{addr: netip.MustParseAddr("127.153.0.3")}
			serveHandler(t, first.addr.String(), func(w dns.ResponseWriter, q *dns.Msg) {
				switch {
				case w.RemoteAddr().Network() == "tcp":
					_ = w.Close()
				case strings.HasPrefix(q.Question[0].Name, "bogus."):
					_ = w.WriteMsg(new(dns.Msg).SetRcode(q, dns.RcodeServerFailure))
				default:
					first.serve(w, q)
				}
			})
			server := serveTest(t, first.addr, serveElsewhere(t, "127.153.0.2").addr)
			if a := ask(t, client, server, "A", name); len(a.Answer) == 0 {
				t.Fatalf("no failover to the second resolver: %v", a)
			}
			if a := ask(t, udp, server, "TXT", "who.example.com"); !strings.Contains(a.String(), first.addr.String()) {
				t.Errorf("the next query did not go to %s: %v", first.addr, a.Answer)
			}
		})
	}
}
