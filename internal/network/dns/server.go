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
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/informer"
)

// errorLogPeriod is the minimum time between two messages of the errors plugin.
const errorLogPeriod = 10 * time.Second

// Limits that keep clients from using up the memory and file descriptors of the process.
const (
	maxQueries     = 4 * maxInFlight // queries in progress; additional ones are dropped
	maxLookups     = 16              // concurrent zone lookups; each uses memory proportional to a Service's endpoints
	maxConnections = 2000            // TCP connections per address; additional ones wait
)

// Settings describes the node and its cluster.
type Settings struct {
	Addrs         []netip.Addr // node addresses to listen on, one per IP family
	ServiceIPs    []netip.Addr // cluster IPs of the DNS Service
	Domain        string       // cluster domain
	ClusterRanges []netip.Prefix
	// ForeignPods is true if CNI plugins or an external runtime assign the pods' addresses, possibly outside ClusterRanges.
	ForeignPods bool
	ResolvConf  string // file that names the upstream servers
}

// Config configures a Server. All fields are required unless noted.
type Config struct {
	Settings
	Sockets      Sockets
	SnapshotPath string // where the server keeps a Snapshot
	// Guard is called once the server responds and has saved a Snapshot. When its context is canceled, or this process
	// dies, it must have a Standby take over.
	Guard      func(context.Context)
	Informers  informer.Factory
	ConfigMaps cache.SharedIndexInformer // includes the Corefile's ConfigMap; the caller runs it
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
	case c.Sockets == nil || c.SnapshotPath == "" || c.Guard == nil:
		return errors.New("dns: Sockets, SnapshotPath and Guard are required")
	}
	return nil
}

// Server answers on UDP and TCP.
type Server struct {
	settings Settings
	zone     *Zone
	clients  clients
	// ranges holds the CIDRs from SetClusterRanges. If set, they replace the initial CIDRs in the zone and clients
	// fields.
	ranges           atomic.Pointer[[]netip.Prefix]
	queries, lookups *semaphore.Weighted
	blocks           atomic.Pointer[blocks]
	files            atomic.Pointer[map[string]string] // the source of blocks
	generation       atomic.Int64                      // number of Corefiles loaded so far
	upstreams        *upstreams
	errorLog         rate.Sometimes
	observer         Observer
	nodeAddrs        func(name string) []netip.Addr
	log              *slog.Logger

	// A Standby does not use these fields.
	synced   []cache.DoneChecker
	reloader *reloader
	saver    *saver
	guard    func(context.Context)
	source   Sockets
	sockets  []sockets // one per address
	serving  atomic.Bool
}

func newServer(c Settings, catalog Catalog, log *slog.Logger) *Server {
	return &Server{
		settings:  c,
		zone:      &Zone{Domain: c.Domain, Servers: c.ServiceIPs, ClusterRanges: c.ClusterRanges, Catalog: catalog},
		clients:   clients{c.ClusterRanges, c.ForeignPods},
		queries:   semaphore.NewWeighted(maxQueries),
		lookups:   semaphore.NewWeighted(maxLookups),
		upstreams: &upstreams{path: c.ResolvConf, own: c.ServiceIPs, slots: semaphore.NewWeighted(maxInFlight)},
		errorLog:  rate.Sometimes{Interval: errorLogPeriod},
		log:       log,
	}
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
	s := newServer(c.Settings, catalog, c.Log)
	s.observer = c.Observer
	s.nodeAddrs = c.NodeAddrs
	s.synced = catalog.synced
	s.guard = c.Guard
	s.source = c.Sockets
	if s.saver, err = newSaver(s, c); err != nil {
		return nil, fmt.Errorf("dns: %w", err)
	}
	if s.reloader, err = newReloader(s, c); err != nil {
		return nil, fmt.Errorf("dns: %w", err)
	}

	for _, a := range c.Addrs {
		l, err := listen(c.Sockets, a, c.ForeignPods)
		if err != nil {
			s.close()
			return nil, fmt.Errorf("dns: %w", err)
		}
		s.sockets = append(s.sockets, l)
	}
	s.upstreams.listening = s.Addrs()
	return s, nil
}

func (s *Server) close() {
	for _, l := range s.sockets {
		l.close()
	}
}

// Addrs returns the addresses and ports that the server listens on, one per IP family.
func (s *Server) Addrs() (addrs []netip.AddrPort) {
	for _, l := range s.sockets {
		addrs = append(addrs, l.addr())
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

// Run serves queries until ctx is canceled. Until the informers have synced, it leaves them to the Standby or in the socket.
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
	g.Go(func() error { s.saver.run(ctx, s.guard); return nil })
	for _, l := range s.sockets {
		g.Go(func() error { return s.serveOn(ctx, l) })
	}
	for _, at := range boundAt(s.source, s.settings.Addrs...) {
		if !slices.Contains(s.upstreams.listening, at) {
			g.Go(func() error { return s.serveFormer(ctx, s.source, at) })
		}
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
	if err := w.WriteMsg(s.respond(ctx, w, q, false)); err != nil {
		s.log.Debug("Failed to send a DNS response", "to", w.RemoteAddr(), "err", err)
	}
}

// peer has the addresses between which a query was sent.
type peer interface {
	LocalAddr() net.Addr
	RemoteAddr() net.Addr
}

// respond returns the response to a query. If noWait is set and the query has to wait, it returns nil, and
// neither logs nor reports the query.
func (s *Server) respond(ctx context.Context, w peer, q *dns.Msg, noWait bool) *dns.Msg {
	answer := new(dns.Msg).SetRcode(q, dns.RcodeRefused)
	if _, clients := s.current(); clients.allows(w.RemoteAddr()) {
		began := time.Now()
		if !contain.Do("dns", nameIn(q), func() { answer = s.answer(ctx, q, overTCP(w), noWait) }) {
			answer.Rcode = dns.RcodeServerFailure
		}
		if answer == nil {
			return nil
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
	return answer
}

// nameIn returns the name that a query asks for, or "" if it has no question.
func nameIn(q *dns.Msg) string {
	if len(q.Question) == 0 {
		return ""
	}
	return q.Question[0].Name
}

func overTCP(w peer) bool { return w.RemoteAddr().Network() == "tcp" }

// responseLimit returns the size of the largest response that the client accepts, in bytes.
func responseLimit(w peer, q *dns.Msg) int {
	if overTCP(w) {
		return dns.MaxMsgSize
	}
	if o := q.IsEdns0(); o != nil {
		return max(dns.MinMsgSize, int(o.UDPSize()))
	}
	return dns.MinMsgSize
}

func (s *Server) answer(ctx context.Context, q *dns.Msg, tcp, noWait bool) *dns.Msg {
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
	m := s.resolve(ctx, *s.blocks.Load(), query{Question: q.Question[0], flags: queryFlags(q), tcp: tcp, noWait: noWait})
	if m == nil {
		return nil
	}
	reply.Rcode, reply.Authoritative, reply.AuthenticatedData = m.Rcode, m.Authoritative, m.AuthenticatedData
	reply.Answer, reply.Ns, reply.Extra = m.Answer, m.Ns, m.Extra
	return reply
}

func isTransfer(qtype uint16) bool { return qtype == dns.TypeAXFR || qtype == dns.TypeIXFR }
