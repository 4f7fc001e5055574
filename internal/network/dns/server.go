package dns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/informer"
)

// Port is the standard DNS port.
const Port = 53

// ttl is the TTL of cluster names, in seconds. It also bounds negative caching by clients.
const ttl = 5

// Limits that keep clients from using up the memory and file descriptors of the process.
const (
	maxQueries     = 4 * maxInFlight // queries in progress; additional ones are dropped
	maxLookups     = 16              // concurrent zone lookups; each uses memory proportional to a Service's endpoints
	maxConnections = 2000            // TCP connections per address; additional ones wait
)

// Config configures a Server. All fields are required unless noted.
type Config struct {
	Addrs         []netip.Addr // node addresses to listen on, one per IP family
	ServiceIPs    []netip.Addr // cluster IPs of the DNS Service
	Domain        string       // cluster domain
	ClusterRanges []netip.Prefix
	// ForeignPods is true if CNI plugins or an external runtime assign the pods' addresses, possibly outside ClusterRanges.
	ForeignPods bool
	ResolvConf  string // file that names the upstream servers
	Informers   informer.Factory
	Observer    Observer // optional
	Log         *slog.Logger
}

// Validate returns an error that names the invalid field.
func (c Config) Validate() error {
	_, domain := dns.IsDomainName(c.Domain)
	switch {
	case len(c.Addrs) == 0:
		return errors.New("dns: Addrs are missing")
	case len(c.ServiceIPs) == 0:
		return errors.New("dns: ServiceIPs are missing")
	case c.Domain == "" || !domain:
		return fmt.Errorf("dns: Domain %q: want a domain name", c.Domain)
	case c.ResolvConf == "" || c.Informers == nil || c.Log == nil:
		return errors.New("dns: ResolvConf, Informers and Log are required")
	}
	return nil
}

// Server answers on UDP and TCP.
type Server struct {
	zone    *Zone
	clients clients
	// ranges holds the CIDRs from SetClusterRanges. If set, they replace the initial CIDRs in the zone and clients
	// fields.
	ranges           atomic.Pointer[[]netip.Prefix]
	queries, lookups *semaphore.Weighted
	synced           []cache.DoneChecker
	forward          *forwarder
	sockets          []sockets // one per address
	observer         Observer
	log              *slog.Logger
}

// sockets is a UDP socket and a TCP listener on the same address and port.
type sockets struct {
	udp net.PacketConn
	tcp net.Listener
}

func (s sockets) close() {
	s.udp.Close()
	s.tcp.Close()
}

// New opens the sockets and registers with the informers. Queries are answered by Run.
func New(c Config) (*Server, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	catalog, err := newCatalog(c.Informers)
	if err != nil {
		return nil, fmt.Errorf("dns: %w", err)
	}
	s := &Server{
		zone:    &Zone{Domain: c.Domain, Servers: c.ServiceIPs, ClusterRanges: c.ClusterRanges, TTL: ttl, Catalog: catalog},
		clients: clients{c.ClusterRanges, c.ForeignPods},
		queries: semaphore.NewWeighted(maxQueries), lookups: semaphore.NewWeighted(maxLookups),
		synced:  catalog.synced,
		forward: newForwarder(&upstreams{path: c.ResolvConf, excluded: slices.Concat(c.ServiceIPs, c.Addrs)}),
		log:     c.Log, observer: c.Observer,
	}
	for _, a := range c.Addrs {
		l, err := listen(a)
		if err != nil {
			s.close()
			return nil, fmt.Errorf("dns: %w", err)
		}
		s.sockets = append(s.sockets, l)
	}
	return s, nil
}

func (s *Server) close() {
	for _, l := range s.sockets {
		l.close()
	}
}

// listen binds port 53, or an ephemeral port if another process holds 53 on the wildcard address. Any port works,
// because pods reach the server through the Service's DNAT.
func listen(addr netip.Addr) (sockets, error) {
	l, err := listenOn(netip.AddrPortFrom(addr, Port))
	for range 10 { // retry, because the chosen UDP port may be in use for TCP
		if !errors.Is(err, syscall.EADDRINUSE) {
			break
		}
		l, err = listenOn(netip.AddrPortFrom(addr, 0))
	}
	return l, err
}

func listenOn(addr netip.AddrPort) (sockets, error) {
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	if err != nil {
		return sockets{}, err
	}
	tcp, err := net.Listen("tcp", udp.LocalAddr().String())
	if err != nil {
		udp.Close()
		return sockets{}, err
	}
	return sockets{udp, tcp}, nil
}

// Addrs returns the addresses and ports that the server listens on, one per IP family.
func (s *Server) Addrs() (addrs []netip.AddrPort) {
	for _, l := range s.sockets {
		addrs = append(addrs, l.udp.LocalAddr().(*net.UDPAddr).AddrPort())
	}
	return addrs
}

// Run serves queries until ctx is canceled. Queries that arrive before the informers have synced queue in the socket.
func (s *Server) Run(ctx context.Context) error {
	defer s.close()
	if !cache.WaitFor(ctx, "", s.synced...) {
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) { s.serve(ctx, w, q) })
	var servers []*dns.Server
	for _, l := range s.sockets {
		servers = append(servers, &dns.Server{PacketConn: l.udp, Handler: handler}, &dns.Server{Listener: netutil.LimitListener(l.tcp, maxConnections), Handler: handler})
	}
	for _, server := range servers {
		started := make(chan struct{})
		server.NotifyStartedFunc = func() { close(started) }
		g.Go(server.ActivateAndServe)
		g.Go(func() error {
			<-ctx.Done()
			<-started
			bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
			defer cancel()
			_ = server.ShutdownContext(bounded) // closing the sockets aborts any queries still in progress
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return fmt.Errorf("dns: %w", err)
	}
	return nil
}

func (s *Server) serve(ctx context.Context, w dns.ResponseWriter, q *dns.Msg) {
	if !s.queries.TryAcquire(1) {
		return // drop the query; the client will retry
	}
	defer s.queries.Release(1)
	answer := new(dns.Msg).SetRcode(q, dns.RcodeRefused)
	if _, clients := s.current(); clients.allows(w.RemoteAddr()) {
		if !contain.Do("dns", fmt.Sprint(q.Question), func() { answer = s.answer(ctx, q) }) {
			answer.Rcode = dns.RcodeServerFailure
		}
	}
	observe(s.observer, w.RemoteAddr(), answer)
	size := dns.MaxMsgSize
	if _, isUDP := w.RemoteAddr().(*net.UDPAddr); isUDP {
		size = dns.MinMsgSize
	}
	if o := q.IsEdns0(); o != nil {
		answer.SetEdns0(udpSize, o.Do())
		size = min(max(size, int(o.UDPSize())), dns.MaxMsgSize)
	}
	answer.Compress = true
	answer.Truncate(size)
	if err := w.WriteMsg(answer); err != nil {
		s.log.Debug("Failed to send a DNS response", "to", w.RemoteAddr(), "err", err)
	}
}

func (s *Server) answer(ctx context.Context, q *dns.Msg) *dns.Msg {
	reply := new(dns.Msg).SetReply(q)
	reply.RecursionAvailable = true
	edns := q.IsEdns0()
	switch {
	case edns != nil && edns.Version() != 0:
		reply.Rcode = dns.RcodeBadVers // RFC 6891, 6.1.3
		return reply
	case q.Opcode != dns.OpcodeQuery:
		reply.Rcode = dns.RcodeNotImplemented
		return reply
	case len(q.Question) != 1 || q.Question[0].Qclass != dns.ClassINET || isTransfer(q.Question[0].Qtype):
		reply.Rcode = dns.RcodeRefused
		return reply
	}
	question := q.Question[0]
	found, inCluster := s.lookup(ctx, question)
	if !inCluster {
		s.addUpstreamAnswer(reply, s.upstream(ctx, q, question))
		return reply
	}
	reply.Authoritative = true
	reply.Rcode, reply.Answer, reply.Extra = found.Rcode, found.Records, found.Extra
	if found.ExternalAlias != "" {
		reply.Authoritative = false
		s.addUpstreamAnswer(reply, s.upstream(ctx, q, dns.Question{Name: found.ExternalAlias, Qtype: question.Qtype, Qclass: question.Qclass}))
		// As in CoreDNS, return the CNAME with a success code even if its target does not resolve.
		reply.Rcode, reply.AuthenticatedData = dns.RcodeSuccess, false
		return reply
	}
	if len(reply.Answer) == 0 || reply.Rcode != dns.RcodeSuccess {
		reply.Ns = []dns.RR{s.zone.SOA()}
	}
	shuffle(reply.Answer)
	return reply
}

func (s *Server) lookup(ctx context.Context, q dns.Question) (found Answer, inCluster bool) {
	if s.lookups.Acquire(ctx, 1) != nil {
		return Answer{Rcode: dns.RcodeServerFailure}, true
	}
	defer s.lookups.Release(1)
	zone, _ := s.current()
	return zone.Resolve(q)
}

func isTransfer(qtype uint16) bool { return qtype == dns.TypeAXFR || qtype == dns.TypeIXFR }

// upstream returns upstream's answer, or SERVFAIL if there is none.
func (s *Server) upstream(ctx context.Context, q *dns.Msg, question dns.Question) *dns.Msg {
	o := q.IsEdns0()
	m, err := s.forward.resolve(ctx, question, o != nil && o.Do(), q.CheckingDisabled)
	if err != nil {
		s.log.Debug("Failed to resolve a name upstream", "name", question.Name, "err", err)
		return &dns.Msg{MsgHdr: dns.MsgHdr{Rcode: dns.RcodeServerFailure}}
	}
	return m
}

// addUpstreamAnswer appends upstream's answer to a reply that may have a CNAME already.
func (s *Server) addUpstreamAnswer(reply, m *dns.Msg) {
	reply.Rcode = m.Rcode
	reply.AuthenticatedData = m.AuthenticatedData
	reply.Answer = append(reply.Answer, m.Answer...)
	reply.Ns = m.Ns
	for _, rr := range m.Extra {
		if rr.Header().Rrtype != dns.TypeOPT {
			reply.Extra = append(reply.Extra, rr)
		}
	}
}

// shuffle changes the order of the addresses, because many clients take the first one. CNAME
// records stay in front.
func shuffle(records []dns.RR) {
	first := slices.IndexFunc(records, func(rr dns.RR) bool { return rr.Header().Rrtype != dns.TypeCNAME })
	if first < 0 {
		return
	}
	rest := records[first:]
	rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
}
