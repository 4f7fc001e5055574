package dns

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/goleak"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/cluster/server/standby"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/sys/hosttest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// elsewhere is an upstream resolver on a dedicated loopback address.
type elsewhere struct {
	addr  netip.Addr
	mu    sync.Mutex
	asked []string
}

func (e *elsewhere) questions() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return append([]string{}, e.asked...)
}

func serveElsewhere(t *testing.T, addr string) *elsewhere {
	t.Helper()
	e := &elsewhere{addr: netip.MustParseAddr(addr)}
	serveHandler(t, addr, e.serve)
	return e
}

func serveHandler(t *testing.T, addr string, handler dns.HandlerFunc) {
	t.Helper()
	hosttest.NeedRoot(t) // for port 53
	udp, err := net.ListenPacket("udp", addr+":53")
	if err != nil {
		t.Fatal(err)
	}
	tcp, err := net.Listen("tcp", addr+":53")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*dns.Server{{PacketConn: udp, Handler: handler}, {Listener: tcp, Handler: handler}} {
		started := make(chan struct{})
		s.NotifyStartedFunc = func() { close(started) }
		ended := make(chan struct{})
		go func() { _ = s.ActivateAndServe(); close(ended) }()
		<-started
		t.Cleanup(func() { _ = s.Shutdown(); <-ended })
	}
}

// serve: "big" names have more records than a datagram holds, "no" names don't exist, "plain" ones only without EDNS.
// "who" names report which server got the query, and how.
func (e *elsewhere) serve(w dns.ResponseWriter, q *dns.Msg) {
	name := q.Question[0].Name
	e.mu.Lock()
	e.asked = append(e.asked, w.RemoteAddr().Network()+" "+name)
	e.mu.Unlock()
	m := new(dns.Msg).SetReply(q)
	add := func(text string) {
		rr, err := dns.NewRR(text)
		if err != nil {
			panic(err)
		}
		if rr.Header().Rrtype == dns.TypeSOA {
			m.Ns = append(m.Ns, rr)
		} else {
			m.Answer = append(m.Answer, rr)
		}
	}
	switch {
	case strings.HasPrefix(name, "no."):
		m.Rcode = dns.RcodeNameError
		add("example.com. 60 IN SOA a. b. 1 2 3 4 60")
	case strings.HasPrefix(name, "plain.") && q.IsEdns0() != nil:
		m.Rcode = dns.RcodeFormatError
	case strings.HasPrefix(name, "who."):
		add(fmt.Sprintf("%s 2 IN TXT %s %s %s", name, e.addr, w.RemoteAddr().Network(), name))
	case strings.HasPrefix(name, "refused."):
		m.Rcode = dns.RcodeRefused
	case strings.HasPrefix(name, "broken."):
		m.Rcode = dns.RcodeServerFailure
	case strings.HasPrefix(name, "big."):
		for i := range 200 {
			add(fmt.Sprintf("%s 60 IN A 192.0.2.%d", name, i))
		}
	default:
		add(name + " 60 IN A 192.0.2.1")
	}
	if w.RemoteAddr().Network() == "udp" {
		m.Truncate(1232)
	}
	_ = w.WriteMsg(m)
}

// serveTest starts a server whose node asks the given resolvers.
func serveTest(t *testing.T, upstream ...netip.Addr) string {
	t.Helper()
	return serveCluster(t, testClient(t), func(*Config) {}, upstream...)
}

func serveCluster(t *testing.T, client kubernetes.Interface, change func(*Config), upstream ...netip.Addr) string {
	t.Helper()
	return startServer(t, client, change, upstream...).addr
}

// testServer is a Server, with what outlives it.
type testServer struct {
	Config
	addr string
	stop func()
}

// newSockets returns an empty set.
func newSockets(t *testing.T) *standby.Sockets {
	sockets := standby.Inherit(t.Context(), layout.Layout{Run: t.TempDir()}, slog.Default())
	t.Cleanup(sockets.Close)
	return sockets
}

// start runs a function until the test ends or the result is called.
func start(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}

func startServer(t *testing.T, client kubernetes.Interface, change func(*Config), upstream ...netip.Addr) testServer {
	t.Helper()
	var text strings.Builder
	for _, a := range upstream {
		fmt.Fprintf(&text, "nameserver %s\n", a)
	}
	resolvConf := filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(resolvConf, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	factory := informer.New(client)
	c := Config{
		Settings: Settings{
			Addrs:      []netip.Addr{netip.MustParseAddr("127.153.0.1"), netip.IPv6Loopback()},
			ServiceIPs: []netip.Addr{netip.MustParseAddr("10.43.0.10")}, Domain: "cluster.local",
			ClusterRanges: []netip.Prefix{netip.MustParsePrefix("10.42.0.0/15")}, ResolvConf: resolvConf,
		},
		Sockets: newSockets(t), SnapshotPath: filepath.Join(t.TempDir(), "snapshot"), Guard: func(context.Context) {},
		Informers: factory, Log: slog.New(slog.DiscardHandler),
		ConfigMaps: informer.ConfigMaps(factory).Informer(), Recorder: &record.FakeRecorder{},
	}
	change(&c)
	s, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	stop := start(t, func(ctx context.Context) error {
		factory.Start(ctx.Done())
		defer factory.Shutdown()
		return s.Run(ctx)
	})
	return testServer{c, s.Addrs()[0].String(), stop}
}

func ask(t *testing.T, client dns.Client, server, kind, name string, change ...func(*dns.Msg)) *dns.Msg {
	t.Helper()
	m := new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.StringToType[kind])
	for _, f := range change {
		f(m)
	}
	client.Timeout = time.Minute
	a, _, err := client.Exchange(m, server)
	if err != nil {
		t.Fatalf("%s %s: %v", kind, name, err)
	}
	return a
}

func addressesIn(m *dns.Msg) (all []string) {
	for _, rr := range m.Answer {
		if a, ok := rr.(*dns.A); ok {
			all = append(all, a.A.String())
		}
	}
	return all
}

// These clients are for queries that must get a response. The default timeout of 2 s is too short for a busy host.
var (
	udp = dns.Client{Net: "udp", Timeout: time.Minute}
	tcp = dns.Client{Net: "tcp", Timeout: time.Minute}
)

func TestServerRespondsOverUDPAndTCP(t *testing.T) {
	hosttest.NeedRoot(t)
	server := serveTest(t)
	for _, client := range []dns.Client{udp, tcp} {
		a := ask(t, client, server, "A", "web.default.svc.cluster.local")
		if got := addressesIn(a); len(got) != 1 || got[0] != "10.43.7.7" || !a.Authoritative || !a.RecursionAvailable {
			t.Errorf("%s: %v", client.Net, a)
		}
		a = ask(t, client, server, "A", "missing.default.svc.cluster.local")
		if a.Rcode != dns.RcodeNameError || len(a.Ns) != 1 || a.Ns[0].Header().Rrtype != dns.TypeSOA {
			t.Errorf("%s: a missing name: %v", client.Net, a)
		}
		a = ask(t, client, server, "MX", "web.default.svc.cluster.local")
		if a.Rcode != dns.RcodeSuccess || len(a.Answer) != 0 || len(a.Ns) != 1 {
			t.Errorf("%s: a missing type: %v", client.Net, a)
		}
	}
	if a := ask(t, tcp, server, "AXFR", "cluster.local"); a.Rcode != dns.RcodeRefused {
		t.Errorf("a transfer: %v", a)
	}
}

// TestServerRejectsUnsupportedEDNSVersions checks that a client learns which version it may use, for any name.
func TestServerRejectsUnsupportedEDNSVersions(t *testing.T) {
	up := serveElsewhere(t, "127.153.0.2")
	server := serveTest(t, up.addr)
	for _, name := range []string{"kubernetes.default.svc.cluster.local", "www.example.com"} {
		a := ask(t, udp, server, "A", name, func(m *dns.Msg) { m.SetEdns0(4096, false).IsEdns0().SetVersion(1) })
		if o := a.IsEdns0(); a.Rcode != dns.RcodeBadVers || len(a.Answer) != 0 || o == nil || o.Version() != 0 {
			t.Errorf("%s with EDNS version 1: %v", name, a)
		}
	}
	if asked := up.questions(); len(asked) != 0 {
		t.Errorf("upstream was asked %s", asked)
	}
}

func TestServerTruncatesToRequestedSize(t *testing.T) {
	up := serveElsewhere(t, "127.153.0.2")
	server := serveTest(t, up.addr)
	a := ask(t, udp, server, "A", "big.example.com")
	if !a.Truncated || len(a.Answer) == 0 { // the client accepts at most 512 bytes
		t.Errorf("without EDNS: %d records, truncated %v", len(a.Answer), a.Truncated)
	}
	a = ask(t, dns.Client{Net: "udp", UDPSize: 4096}, server, "A", "big.example.com", func(m *dns.Msg) { m.SetEdns0(4096, false) })
	if a.Truncated || len(a.Answer) != 200 || a.IsEdns0() == nil {
		t.Errorf("with EDNS of 4096: truncated %v, %d records, OPT %v", a.Truncated, len(a.Answer), a.IsEdns0())
	}
	if a = ask(t, tcp, server, "A", "big.example.com"); a.Truncated || len(a.Answer) != 200 {
		t.Errorf("on TCP: truncated %v, %d records", a.Truncated, len(a.Answer))
	}
	if got := fmt.Sprint(up.questions()); got != "[udp big.example.com. tcp big.example.com.]" {
		t.Errorf("upstream was asked %s, want once on each transport", got)
	}
}

func TestServerForwardsAndCaches(t *testing.T) {
	up := serveElsewhere(t, "127.153.0.2")
	server := serveTest(t, up.addr)
	for range 2 {
		for _, name := range []string{"www.example.com", "WWW.example.com"} {
			if got := addressesIn(ask(t, udp, server, "A", name)); len(got) != 1 || got[0] != "192.0.2.1" {
				t.Errorf("%s: %v", name, got)
			}
		}
		if a := ask(t, udp, server, "A", "no.example.com"); a.Rcode != dns.RcodeNameError {
			t.Errorf("a nonexistent name: %v", a)
		}
	}
	a := ask(t, udp, server, "A", "outside.default.svc.cluster.local")
	if len(a.Answer) != 2 || a.Answer[0].Header().Rrtype != dns.TypeCNAME || addressesIn(a)[0] != "192.0.2.1" {
		t.Errorf("an ExternalName: %v", a)
	}
	if got := fmt.Sprint(up.questions()); got != "[udp www.example.com. udp no.example.com.]" {
		t.Errorf("upstream was asked %s", got)
	}
}

func TestUpstreamWithoutEDNS(t *testing.T) {
	up := serveElsewhere(t, "127.153.0.2")
	if got := addressesIn(ask(t, udp, serveTest(t, up.addr), "A", "plain.example.com")); len(got) != 1 {
		t.Errorf("answer: %v", got)
	}
}

func TestClusterNamesAreNotForwarded(t *testing.T) {
	up := serveElsewhere(t, "127.153.0.2")
	server := serveTest(t, up.addr)
	for _, name := range []string{"missing.default.svc.cluster.local", "wait-service", "cluster.local"} {
		ask(t, udp, server, "A", name)
	}
	ask(t, udp, server, "PTR", "77.0.42.10.in-addr.arpa")
	if got := up.questions(); len(got) != 0 {
		t.Errorf("upstream was asked %v", got)
	}
}

func TestServerFailsOverToNextUpstream(t *testing.T) {
	up := serveElsewhere(t, "127.153.0.2")
	silent := netip.MustParseAddr("127.153.0.3") // nothing listens, so the connection is refused immediately
	server := serveTest(t, silent, up.addr)
	for i := range 3 {
		if got := addressesIn(ask(t, udp, server, "A", fmt.Sprintf("n%d.example.com", i))); len(got) != 1 {
			t.Errorf("query %d has no answer", i)
		}
	}
	if a := ask(t, udp, server, "A", "broken.example.com"); a.Rcode != dns.RcodeServerFailure {
		t.Errorf("upstream fails: %v", a)
	}
	if a := ask(t, udp, serveTest(t), "A", "www.example.com"); a.Rcode != dns.RcodeServerFailure {
		t.Errorf("without upstream: %v", a)
	}
}
