package dns

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/singleflight"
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
	errNoUpstream = errors.New("the node's resolv.conf lists no nameserver")
	errTooMany    = errors.New("too many concurrent upstream queries")
)

// forwarder forwards queries to upstream DNS servers and caches the responses.
type forwarder struct {
	servers *upstreams
	answers *answerCache
	flights singleflight.Group
	slots   chan struct{}
	now     func() time.Time
}

func newForwarder(servers *upstreams) *forwarder {
	return &forwarder{servers: servers, answers: newAnswers(), slots: make(chan struct{}, maxInFlight), now: time.Now}
}

// resolve answers one query from the cache or from upstream.
func (f *forwarder) resolve(ctx context.Context, q dns.Question, dnssec, noCheck bool) (*dns.Msg, error) {
	if isSingleLabel(q) {
		return &dns.Msg{MsgHdr: dns.MsgHdr{Rcode: dns.RcodeNameError}}, nil
	}
	k := cacheKey{strings.ToLower(q.Name), q.Qtype, q.Qclass, dnssec, noCheck}
	if m, ok := f.answers.get(k, f.now()); ok {
		return m, nil
	}
	answer, err, _ := f.flights.Do(fmt.Sprint(k), func() (any, error) {
		m, err := f.exchange(ctx, k)
		if err == nil {
			f.answers.put(k, m, f.now())
		}
		return m, err
	})
	if err != nil {
		return nil, err
	}
	return answer.(*dns.Msg).Copy(), nil
}

// isSingleLabel reports whether q is an address query for a single-label name. Search lists make pods send many of
// these. They are never forwarded, because they would leak Service names upstream.
func isSingleLabel(q dns.Question) bool {
	return (q.Qtype == dns.TypeA || q.Qtype == dns.TypeAAAA) && dns.CountLabel(q.Name) == 1
}

func (f *forwarder) exchange(ctx context.Context, k cacheKey) (*dns.Msg, error) {
	select {
	case f.slots <- struct{}{}:
		defer func() { <-f.slots }()
	default:
		return nil, errTooMany
	}
	// Detach from the first client's context, because other clients may be waiting for the same response.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), upstreamTimeout)
	defer cancel()
	servers := f.servers.get(f.now())
	if len(servers) == 0 {
		return nil, errNoUpstream
	}
	var failures []error
	for i := 0; ctx.Err() == nil && i < 2*len(servers); i++ {
		server := servers[i%len(servers)]
		m, err := exchangeWith(ctx, server, k)
		if err == nil {
			return m, nil
		}
		f.servers.failed(server)
		failures = append(failures, err)
	}
	return nil, errors.Join(failures...)
}

// lacksEDNS reports whether a response comes from a server without EDNS support, such as some home routers. The query
// must then be retried without EDNS (RFC 6891, section 7).
func lacksEDNS(answer *dns.Msg) bool {
	return (answer.Rcode == dns.RcodeFormatError || answer.Rcode == dns.RcodeNotImplemented) && answer.IsEdns0() == nil
}

func exchangeWith(ctx context.Context, server netip.AddrPort, k cacheKey) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	m := new(dns.Msg).SetQuestion(k.name, k.qtype)
	m.Question[0].Qclass = k.qclass
	m.CheckingDisabled = k.noCheck
	m.SetEdns0(udpSize, k.dnssec)
	over := func(network string) (*dns.Msg, error) {
		answer, _, err := (&dns.Client{Net: network, UDPSize: udpSize}).ExchangeContext(ctx, m, server.String())
		return answer, err
	}
	answer, err := over("udp")
	if err == nil && lacksEDNS(answer) {
		m.Extra = nil
		answer, err = over("udp")
	}
	if err == nil && answer.Truncated {
		answer, err = over("tcp")
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("query %s: %w", server, err)
	case len(answer.Question) != 1 || !strings.EqualFold(answer.Question[0].Name, k.name) || answer.Question[0].Qtype != k.qtype:
		return nil, fmt.Errorf("query %s: the response does not match the query", server)
	case answer.Rcode == dns.RcodeServerFailure || answer.Rcode == dns.RcodeRefused:
		return nil, fmt.Errorf("query %s: %s", server, dns.RcodeToString[answer.Rcode])
	}
	return answer, nil
}
