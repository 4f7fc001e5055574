package dns

import (
	"context"
	"errors"

	"github.com/miekg/dns"

	"github.com/proa-project/proa/internal/kube/corefile"
)

var errUnknownHost = errors.New("the hosts plugin does not list the name, and has no fallthrough for it")

// withHosts serves static names.
func withHosts(h *corefile.Hosts, next handler) handler {
	zone := &Zone{TTL: h.TTL} // only builds records
	return func(ctx context.Context, q query) (*dns.Msg, error) {
		name, m := dns.CanonicalName(q.Name), &dns.Msg{MsgHdr: dns.MsgHdr{Authoritative: true}}
		addrs, isAddress := h.Lookup(name), q.Qtype == dns.TypeA || q.Qtype == dns.TypeAAAA
		switch {
		case q.Qtype == dns.TypePTR:
			addr, _ := parseReverseName(dns.SplitDomainName(name))
			for _, host := range h.Names[addr] {
				if !h.NoReverse && h.Zones.Contain(host) {
					m.Answer = append(m.Answer, &dns.PTR{Hdr: zone.header(name, dns.TypePTR), Ptr: host})
				}
			}
			if len(m.Answer) == 0 {
				return next(ctx, q)
			}
		case !h.Zones.Contain(name), (len(addrs) == 0 || !isAddress && h.PassOtherTypes) && h.Fallthrough.Contain(name):
			return next(ctx, q)
		case len(addrs) == 0:
			return nil, errUnknownHost
		default:
			m.Answer = zone.addresses(dns.Question{Name: name, Qtype: q.Qtype}, addrs).Records
		}
		return m, nil
	}
}
