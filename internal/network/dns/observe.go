package dns

import (
	"net"
	"net/netip"
	"slices"

	"github.com/miekg/dns"
)

// Observer receives the outcome of each query for an address or an SRV record. Its methods must not block.
type Observer interface {
	Resolved(client netip.Addr, name string)
	// Failed reports a name without records or, if serverFailure is set, one for which no upstream server responded.
	Failed(client netip.Addr, name string, serverFailure bool)
}

// observe passes a response to o, which may be nil.
func observe(o Observer, client net.Addr, reply *dns.Msg) {
	socket, ok := client.(interface{ AddrPort() netip.AddrPort })
	if o == nil || !ok || len(reply.Question) != 1 {
		return
	}
	addr, q := socket.AddrPort().Addr().Unmap(), reply.Question[0]
	switch {
	case q.Qtype != dns.TypeA && q.Qtype != dns.TypeAAAA && q.Qtype != dns.TypeSRV:
	case slices.ContainsFunc(reply.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == q.Qtype }):
		o.Resolved(addr, q.Name)
	case q.Qtype == dns.TypeAAAA && reply.Rcode != dns.RcodeNameError: // most names have no IPv6 address
	default:
		o.Failed(addr, q.Name, reply.Rcode == dns.RcodeServerFailure)
	}
}
