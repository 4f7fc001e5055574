package dns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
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
	"golang.org/x/time/rate"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/informer"
)

// Port is the standard DNS port.
const Port = 53

// errorLogPeriod is the minimum time between two messages of the errors plugin.
const errorLogPeriod = 10 * time.Second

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
	ConfigMaps  cache.SharedIndexInformer // includes the Corefile's ConfigMap; the caller runs it
	// NewCustomInformer returns an informer for corefile.CustomConfigMap. It is nil if ConfigMaps includes that one.
	NewCustomInformer func() cache.SharedIndexInformer
	Recorder          record.EventRecorder
	Observer          Observer // optional
	// NodeAddrs, which is optional, resolves names ahead of the servers in ResolvConf. It returns nil for other names.
	NodeAddrs func(name string) []netip.Addr
	Log       *slog.Logger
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
	case c.ResolvConf == "" || c.Informers == nil || c.ConfigMaps == nil || c.Recorder == nil || c.Log == nil:
		return errors.New("dns: ResolvConf, Informers, ConfigMaps, Recorder and Log are required")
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
	blocks           atomic.Pointer[blocks]
	generation       atomic.Int64 // number of Corefiles loaded so far
	reloader         *reloader
	upstreams        *upstreams
	errorLog         rate.Sometimes
	sockets          []sockets // one per address
	observer         Observer
	nodeAddrs        func(name string) []netip.Addr
	serving          atomic.Bool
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
		zone:    &Zone{Domain: c.Domain, Servers: c.ServiceIPs, ClusterRanges: c.ClusterRanges, Catalog: catalog},
		clients: clients{c.ClusterRanges, c.ForeignPods},
		queries: semaphore.NewWeighted(maxQueries), lookups: semaphore.NewWeighted(maxLookups),
		synced:    catalog.synced,
		upstreams: &upstreams{path: c.ResolvConf, own: slices.Concat(c.ServiceIPs, c.Addrs), slots: semaphore.NewWeighted(maxInFlight)},
		errorLog:  rate.Sometimes{Interval: errorLogPeriod},
		log:       c.Log, observer: c.Observer, nodeAddrs: c.NodeAddrs,
	}
	if s.reloader, err = newReloader(s, c); err != nil {
		return nil, fmt.Errorf("dns: %w", err)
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

// Problem returns an error unless the server answers queries. It is the equivalent of CoreDNS's ready plugin.
func (s *Server) Problem() error {
	if !s.serving.Load() {
		return errors.New("the DNS server is not running, or has not read the cluster's Services yet")
	}
	return nil
}

// Run serves queries until ctx is canceled. Queries that arrive before the informers have synced queue in the socket.
func (s *Server) Run(ctx context.Context) error {
	defer s.close()
	defer s.upstreams.checks.Wait()
	if !cache.WaitFor(ctx, "", s.synced...) {
		return nil
	}
	s.reloader.loadFirst(ctx)
	s.serving.Store(true)
	defer s.serving.Store(false)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { s.reloader.run(ctx); return nil })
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
		began := time.Now()
		if !contain.Do("dns", fmt.Sprint(q.Question), func() { answer = s.answer(ctx, q, overTCP(w)) }) {
			answer.Rcode = dns.RcodeServerFailure
		}
		if len(q.Question) == 1 {
			s.logQuery(w, q, answer, time.Since(began))
		}
		observe(s.observer, w.RemoteAddr(), answer)
	}
	if o := q.IsEdns0(); o != nil {
		answer.SetEdns0(udpSize, o.Do())
	}
	answer.Compress = true
	answer.Truncate(responseLimit(w, q))
	if err := w.WriteMsg(answer); err != nil {
		s.log.Debug("Failed to send a DNS response", "to", w.RemoteAddr(), "err", err)
	}
}

func overTCP(w dns.ResponseWriter) bool { return w.RemoteAddr().Network() == "tcp" }

// responseLimit returns the size of the largest response that the client accepts, in bytes.
func responseLimit(w dns.ResponseWriter, q *dns.Msg) int {
	if overTCP(w) {
		return dns.MaxMsgSize
	}
	if o := q.IsEdns0(); o != nil {
		return max(dns.MinMsgSize, int(o.UDPSize()))
	}
	return dns.MinMsgSize
}

func (s *Server) answer(ctx context.Context, q *dns.Msg, tcp bool) *dns.Msg {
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
	m := s.resolve(ctx, *s.blocks.Load(), query{Question: q.Question[0], dnssec: edns != nil && edns.Do(), noCheck: q.CheckingDisabled, tcp: tcp})
	reply.Rcode, reply.Authoritative, reply.AuthenticatedData = m.Rcode, m.Authoritative, m.AuthenticatedData
	reply.Answer, reply.Ns, reply.Extra = m.Answer, m.Ns, m.Extra
	return reply
}

func isTransfer(qtype uint16) bool { return qtype == dns.TypeAXFR || qtype == dns.TypeIXFR }
