package dns

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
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
)

// forwarder is one forward directive.
type forwarder struct {
	corefile.Forward
	node     *upstreams
	flights  singleflight.Group
	inFlight atomic.Int64
	sessions tls.ClientSessionCache
	turn     atomic.Uint64 // for round_robin
	suspects sync.Map      // the routes that are being checked; true for those that are down
	replaced func() bool   // reports whether another Corefile has been loaded
}

// withForward sends queries to upstream servers. By default, the servers of resolv.conf are used as the node's own
// resolver uses them: in order, and going on to the next one after an error response.
func (s *Server) withForward(config corefile.Forward, next handler) handler {
	generation := s.generation.Load()
	f := &forwarder{Forward: config, node: s.upstreams, replaced: func() bool { return s.generation.Load() != generation }}
	f.sessions = tls.NewLRUClientSessionCache(len(f.Servers))
	toNode := slices.Contains(f.Servers, corefile.ResolvConf)
	if toNode && f.Policy == "" {
		f.Policy, f.Failover = "sequential", append(f.Failover, dns.RcodeServerFailure, dns.RcodeRefused)
	}
	f.Policy = cmp.Or(f.Policy, "random")
	return func(ctx context.Context, q query) (*dns.Msg, error) {
		if q.noWait { // even a node's name takes files or another process to resolve
			return nil, errMustWait
		}
		switch node := s.answerForNode(q); {
		case !f.From.Contain(q.Name) || f.Except.Contain(q.Name) && !slices.Contains(f.From, dns.CanonicalName(q.Name)):
			return next(ctx, q)
		case node != nil && (toNode || dns.CanonicalName(q.Name) == HostName+"."):
			return node, nil
		case toNode && isSingleLabel(q.Question) && !f.node.knowContainers(time.Now()):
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
	// ctx is the Server's. Detach from it, so that a query in progress can finish during shutdown.
	detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), upstreamTimeout)
	defer cancel()
	routes := f.routesFor(q)
	if len(routes) == 0 {
		return nil, errNoUpstream
	}
	var (
		failures []error
		rejected *dns.Msg // the last response with a failover code
	)
	for i, r := range slices.Concat(routes, routes) {
		m, err := f.exchangeWith(detached, r, q)
		if err == nil && !slices.Contains(f.Failover, m.Rcode) {
			return m, nil
		}
		if err != nil && len(routes) > 1 && f.MaxFails > 0 {
			f.suspect(ctx, r)
		}
		failures, rejected = append(failures, err), cmp.Or(m, rejected)
		if detached.Err() != nil || rejected != nil && i+1 >= len(routes) {
			break
		}
	}
	if rejected == nil {
		return nil, errors.Join(failures...)
	}
	return rejected, nil
}

// routesFor returns a route to each server, ordered by the policy, with the unhealthy ones last.
func (f *forwarder) routesFor(q query) []route {
	servers := f.node.expand(f.Servers, time.Now())
	switch f.Policy {
	case "random":
		rand.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	case "round_robin":
		first := f.turn.Add(1) % uint64(max(1, len(servers)))
		servers = slices.Concat(servers[first:], servers[:first])
	}
	var healthy, unhealthy []route
	for _, server := range servers {
		if r := (route{server, f.networkTo(server, q)}); f.isDown(r) {
			unhealthy = append(unhealthy, r)
		} else {
			healthy = append(healthy, r)
		}
	}
	return append(healthy, unhealthy...)
}

func (f *forwarder) clientFor(r route) *dns.Client {
	secure := &tls.Config{ServerName: cmp.Or(r.Name, f.TLSServerName), RootCAs: f.CAs, ClientSessionCache: f.sessions}
	return &dns.Client{Net: r.network, UDPSize: udpSize, TLSConfig: secure}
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

func (f *forwarder) exchangeWith(ctx context.Context, r route, q query) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	m := new(dns.Msg).SetQuestion(q.Name, q.Qtype)
	m.Question[0].Qclass = q.Qclass
	m.CheckingDisabled = q.noCheck
	m.AuthenticatedData = q.wantsAD
	m.RecursionDesired = !q.noRecursion
	m.SetEdns0(udpSize, q.dnssec)
	over := func(network string) (*dns.Msg, error) {
		answer, _, err := f.clientFor(route{r.Server, network}).ExchangeContext(ctx, m, r.Addr.String())
		return answer, err
	}
	answer, err := over(r.network)
	if err == nil && lacksEDNS(answer) {
		m.Extra = nil
		answer, err = over(r.network)
	}
	if err == nil && answer.Truncated && r.network == "udp" {
		answer, err = over("tcp")
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("query %s: %w", r.Addr, err)
	case len(answer.Question) != 1 || !strings.EqualFold(answer.Question[0].Name, q.Name) || answer.Question[0].Qtype != q.Qtype:
		return nil, fmt.Errorf("query %s: the response does not match the query", r.Addr)
	}
	// The OPT record belongs to this hop, and its Ttl field is not a TTL.
	answer.Extra = slices.DeleteFunc(answer.Extra, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeOPT })
	return answer, nil
}
