package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/corefile"
	"github.com/proa-project/proa/internal/kube/fake"
	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/sys/hosttest"
)

func (s testServer) startStandby(t *testing.T) (stop func()) {
	t.Helper()
	snapshot, err := ReadSnapshot(s.SnapshotPath)
	check(t, err)
	return start(t, Standby{Snapshot: snapshot, Sockets: s.Sockets, Log: s.Log}.Run)
}

// succeed makes a server the successor of s.
func (s testServer) succeed(c *Config) {
	c.Sockets = s.Sockets
	c.SnapshotPath = s.SnapshotPath
}

func TestASnapshotAnswersLikeTheInformers(t *testing.T) {
	server := startServer(t, testClient(t), func(*Config) {})
	ask(t, udp, server.addr, "A", "web.default.svc.cluster.local")
	server.stop()
	snapshot, err := ReadSnapshot(server.SnapshotPath)
	check(t, err)
	live := testZone(t)
	saved := *live
	saved.Catalog, err = snapshot.catalog()
	check(t, err)

	questions, err := os.ReadFile("testdata/questions.txt")
	check(t, err)
	for line := range strings.Lines(string(questions)) {
		kind, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		q := dns.Question{Name: dns.Fqdn(name), Qtype: dns.StringToType[kind], Qclass: dns.ClassINET}
		if got, want := describe(saved.Resolve(q)), describe(live.Resolve(q)); got != want {
			t.Errorf("%s %s: got %s, want %s", kind, name, got, want)
		}
	}
}

// A killed server cannot save on its way out.
func TestEachChangeIsSavedWhileTheServerRuns(t *testing.T) {
	client, guarded := testClient(t), make(chan error, 1)
	server := startServer(t, client, func(c *Config) {
		c.Guard = func(context.Context) { _, err := ReadSnapshot(c.SnapshotPath); guarded <- err }
	})
	check(t, <-guarded)
	saves := func(what string, has func(*Snapshot, Catalog) bool) {
		t.Helper()
		eventually(t, what, func() bool {
			snapshot, err := ReadSnapshot(server.SnapshotPath)
			check(t, err)
			catalog, err := snapshot.catalog()
			check(t, err)
			return has(snapshot, catalog)
		})
	}
	meta := metav1.ObjectMeta{Name: "new", Labels: map[string]string{discovery.LabelServiceName: "new"}}

	_, err := client.CoreV1().Namespaces().Create(t.Context(), &v1.Namespace{ObjectMeta: meta}, metav1.CreateOptions{})
	check(t, err)
	saves("a namespace", func(_ *Snapshot, c Catalog) bool { return c.Namespace("new") })
	slice := &discovery.EndpointSlice{ObjectMeta: meta}
	_, err = client.DiscoveryV1().EndpointSlices("new").Create(t.Context(), slice, metav1.CreateOptions{})
	check(t, err)
	saves("an EndpointSlice", func(_ *Snapshot, c Catalog) bool { return len(c.Slices("new", "new")) == 1 })
	check(t, client.CoreV1().Services("default").Delete(t.Context(), "web", metav1.DeleteOptions{}))
	saves("a deleted Service", func(_ *Snapshot, c Catalog) bool { _, exists := c.Service("default", "web"); return !exists })
	setCorefile(t, client, ". {\nlog\n}")
	saves("a Corefile", func(s *Snapshot, _ Catalog) bool { return s.Corefile[corefile.Key] == ". {\nlog\n}" })
}

func TestNoQueryIsLostBetweenServersAndStandbys(t *testing.T) {
	client := testClient(t)
	server := startServer(t, client, func(*Config) {})
	done := make(chan struct{})
	var clients sync.WaitGroup
	for _, at := range server.Sockets.Addrs() {
		for _, network := range []string{"udp", "tcp"} {
			clients.Go(func() {
				c := dns.Client{Net: network, Timeout: 30 * time.Second}
				for {
					m, _, err := c.Exchange(new(dns.Msg).SetQuestion("web.default.svc.cluster.local.", dns.TypeA), at.String())
					if err != nil || len(m.Answer) != 1 {
						t.Errorf("%s %s: got %v, %v; want an address", network, at, m, err)
						return
					}
					select {
					case <-done:
						return
					case <-time.After(time.Millisecond):
					}
				}
			})
		}
	}
	for range 10 {
		ask(t, udp, server.addr, "A", "web.default.svc.cluster.local")
		server.stop()
		stop := server.startStandby(t)
		server = startServer(t, client, server.succeed)
		time.Sleep(20 * time.Millisecond) // both serve
		stop()
	}
	close(done)
	clients.Wait()
}

func TestTheLastCorefileOutlivesARestart(t *testing.T) {
	t.Parallel()
	client := testClient(t)
	setCorefile(t, client, ". {\nhosts {\n192.0.2.7 a.test\n}\n}")
	first := startServer(t, client, func(*Config) {})
	ask(t, udp, first.addr, "A", "a.test")
	first.stop()

	unreachable := fake.NewClientset()
	unreachable.PrependReactor("list", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, errors.New("no quorum")
	})
	unsynced := NewCorefileInformer(unreachable, corefile.ConfigMap)
	start(t, func(ctx context.Context) error { unsynced.RunWithContext(ctx); return nil })
	setCorefile(t, client, ". {\nwhoami\n}")

	for when, configMaps := range map[string]cache.SharedIndexInformer{"invalid": nil, "unreadable": unsynced} {
		server := startServer(t, client, func(c *Config) {
			first.succeed(c)
			if configMaps != nil {
				c.ConfigMaps = configMaps
			}
		})
		if got := addressesIn(ask(t, udp, server.addr, "A", "a.test")); !slices.Equal(got, []string{"192.0.2.7"}) {
			t.Errorf("the stored Corefile is %s: got %v, want the last one's 192.0.2.7", when, got)
		}
		server.stop()
	}
}

func TestPort53StaysFreeUnlessAPluginMayApplyPolicies(t *testing.T) {
	host, addr := netnstest.NewNode(t, 1), netip.MustParseAddr(netnstest.NodeAddr)
	for _, c := range []struct {
		foreignPods bool
		taken       string // by another process
		want        uint16 // 0 for an ephemeral port
	}{
		{false, ":1", ListenPort},
		{false, ":10253", 0},
		{true, ":1", Port},
		{true, ":53", ListenPort},
	} {
		host.Within(host.Path, func() error {
			other, err := net.Listen("tcp", c.taken)
			if err != nil {
				return err
			}
			defer other.Close()
			sockets := newSockets(t)
			defer sockets.Close()

			for range 2 { // the second is a restart
				l, err := listen(sockets, addr, c.foreignPods)
				if err != nil {
					return err
				}
				l.close()
			}
			if got := sockets.Addrs(); len(got) != 1 || got[0].Port() != c.want && (c.want != 0 || got[0].Port() <= ListenPort) {
				t.Errorf("%+v: got the sockets %v", c, got)
			}
			return nil
		})
	}
}

func TestAFormerPortIsServedUntilTheServiceHasMoved(t *testing.T) {
	hosttest.NeedRoot(t)
	former, client := netip.MustParseAddrPort("127.153.0.1:53"), testClient(t)
	endpoints := client.DiscoveryV1().EndpointSlices(corefile.Namespace)
	_, err := endpoints.Create(t.Context(), &discovery.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{Name: "former", Labels: map[string]string{discovery.LabelServiceName: corefile.Service}},
		Endpoints:  []discovery.Endpoint{{Addresses: []string{former.Addr().String()}}},
		Ports:      []discovery.EndpointPort{{Port: new(int32(Port))}},
	}, metav1.CreateOptions{})
	check(t, err)
	server := startServer(t, client, func(c *Config) {
		udp, tcp, err := c.Sockets.Listen(former)
		check(t, err)
		sockets{udp, tcp}.close()
	})

	time.Sleep(3 * formerPortPeriod)
	if m := ask(t, tcp, former.String(), "A", "web.default.svc.cluster.local"); len(m.Answer) != 1 {
		t.Errorf("got %v, want an address", m)
	}
	check(t, endpoints.Delete(t.Context(), "former", metav1.DeleteOptions{}))
	eventually(t, "port 53 is free", func() bool {
		conn, err := net.ListenPacket("udp", former.String())
		return err == nil && conn.Close() == nil && !slices.Contains(server.Sockets.Addrs(), former)
	})
}
