package dns

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/singleflight"

	"github.com/proa-project/proa/internal/kube/corefile"
)

const (
	// attemptTimeout limits one attempt against one upstream server. upstreamTimeout limits all attempts together, and
	// is below the client's default timeout of 5 s (resolv.conf(5)).
	attemptTimeout  = 2 * time.Second
	upstreamTimeout = 4500 * time.Millisecond
	// maxInFlight limits concurrent upstream queries; additional ones fail immediately.
	maxInFlight = 1000
	// udpSize is the EDNS buffer size that avoids fragmentation (DNS flag day 2020).
	udpSize = 1232
)

var (
	errNoUpstream = errors.New("there is no upstream server other than this one")
	errTooMany    = errors.New("too many concurrent upstream queries")
	errTCPRetry   = errors.New("retry over TCP after a truncated response")
)

// forwarder is one forward directive.
type forwarder struct {
	corefile.Forward
	node     *upstreams
	flights  singleflight.Group
	inFlight atomic.Int64
	sessions tls.ClientSessionCache
	// Each client protocol has its own order, because a firewall may block only one of them.
	udpOrder, tcpOrder serverOrder
}

// withForward sends queries to upstream servers. By default, the servers of resolv.conf are used as the node's own
// resolver uses them: in order, and going on to the next one after an error response.
func (s *Server) withForward(config corefile.Forward, next handler) handler {
	f := &forwarder{Forward: config, node: s.upstreams}
	f.sessions = tls.NewLRUClientSessionCache(len(f.Servers))
	toNode := slices.Contains(f.Servers, corefile.ResolvConf)
	if toNode && f.Policy == "" {
		f.Policy, f.Failover = lastGood, append(f.Failover, dns.RcodeServerFailure, dns.RcodeRefused)
	}
	f.Policy = cmp.Or(f.Policy, "random")
	f.udpOrder.policy, f.tcpOrder.policy = f.Policy, f.Policy
	return func(ctx context.Context, q query) (*dns.Msg, error) {
		switch {
		case !f.From.Contain(q.Name) || f.Except.Contain(q.Name) && !slices.Contains(f.From, dns.CanonicalName(q.Name)):
			return next(ctx, q)
		case toNode && isSingleLabel(q.Question):
			return withRcode(dns.RcodeNameError), nil
		}
		return f.resolve(ctx, q)
	}
}

// resolve sends one upstream query for all clients that concurrently ask the same, with the same protocol and
// letter case: some clients expect their own spelling in the response.
func (f *forwarder) resolve(ctx context.Context, q query) (*dns.Msg, error) {
	defer f.inFlight.Add(-1)
	if n := f.inFlight.Add(1); f.MaxConcurrent > 0 && n > int64(f.MaxConcurrent) {
		return withRcode(dns.RcodeRefused), nil
	}
	answer, err, _ := f.flights.Do(fmt.Sprint(keyOf(q), q.Name, q.tcp), func() (any, error) { return f.exchange(ctx, q) })
	if err != nil {
		return nil, err
	}
	return answer.(*dns.Msg).Copy(), nil
}

// isSingleLabel reports whether q is an address query for a single-label name. Search lists make pods send many of
// these. They are not forwarded to the node's resolvers, because they would leak Service names.
func isSingleLabel(q dns.Question) bool {
	return (q.Qtype == dns.TypeA || q.Qtype == dns.TypeAAAA) && dns.CountLabel(q.Name) == 1
}

func (f *forwarder) exchange(ctx context.Context, q query) (*dns.Msg, error) {
	if !f.node.slots.TryAcquire(1) {
		return nil, errTooMany
	}
	defer f.node.slots.Release(1)
	// Detach from the first client's context, because other clients may be waiting for the same response.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), upstreamTimeout)
	defer cancel()
	order := &f.udpOrder
	if q.tcp {
		order = &f.tcpOrder
	}
	servers := order.arrange(f.node.expand(f.Servers, time.Now()), time.Now())
	if len(servers) == 0 {
		return nil, errNoUpstream
	}
	var (
		failures []error
		rejected *dns.Msg // the last response with a failover code
	)
	for i, server := range slices.Concat(servers, servers) {
		m, err := f.exchangeWith(ctx, server, q)
		if err == nil && !slices.Contains(f.Failover, m.Rcode) {
			return m, nil
		}
		// A server whose TCP retry failed has still responded over UDP, so it keeps its position.
		if err != nil && !errors.Is(err, errTCPRetry) {
			order.failed(server, time.Now())
		}
		failures, rejected = append(failures, err), cmp.Or(m, rejected)
		if ctx.Err() != nil || rejected != nil && i+1 >= len(servers) {
			break
		}
	}
	switch {
	case rejected == nil:
		return nil, errors.Join(failures...)
	case f.Policy == lastGood:
		return rejected, nil
	}
	return nil, fmt.Errorf("no upstream server is left after %s", dns.RcodeToString[rejected.Rcode])
}

func (f *forwarder) networkTo(server corefile.Server, q query) string {
	switch {
	case server.TLS:
		return "tcp-tls"
	case f.ForceTCP, q.tcp && !f.PreferUDP:
		return "tcp"
	}
	return "udp"
}

// lacksEDNS reports whether a response comes from a server without EDNS support, such as some home routers. The query
// must then be retried without EDNS (RFC 6891, section 7).
func lacksEDNS(answer *dns.Msg) bool {
	return (answer.Rcode == dns.RcodeFormatError || answer.Rcode == dns.RcodeNotImplemented) && answer.IsEdns0() == nil
}

func (f *forwarder) exchangeWith(ctx context.Context, server corefile.Server, q query) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	m := new(dns.Msg).SetQuestion(q.Name, q.Qtype)
	m.Question[0].Qclass = q.Qclass
	m.CheckingDisabled = q.noCheck
	m.SetEdns0(udpSize, q.dnssec)
	secure := &tls.Config{ServerName: cmp.Or(server.Name, f.TLSServerName), RootCAs: f.CAs, ClientSessionCache: f.sessions}
	over := func(network string) (*dns.Msg, error) {
		client := dns.Client{Net: network, UDPSize: udpSize, TLSConfig: secure}
		answer, _, err := client.ExchangeContext(ctx, m, server.Addr.String())
		return answer, err
	}
	answer, err := over(f.networkTo(server, q))
	if err == nil && lacksEDNS(answer) {
		m.Extra = nil
		answer, err = over(f.networkTo(server, q))
	}
	if err == nil && answer.Truncated && f.networkTo(server, q) == "udp" {
		if answer, err = over("tcp"); err != nil {
			err = fmt.Errorf("%w: %w", errTCPRetry, err)
		}
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("query %s: %w", server.Addr, err)
	case len(answer.Question) != 1 || !strings.EqualFold(answer.Question[0].Name, q.Name) || answer.Question[0].Qtype != q.Qtype:
		return nil, fmt.Errorf("query %s: the response does not match the query", server.Addr)
	}
	// The OPT record belongs to this hop, and its Ttl field is not a TTL.
	answer.Extra = slices.DeleteFunc(answer.Extra, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeOPT })
	return answer, nil
}
