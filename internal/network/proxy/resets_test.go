package proxy

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/kube/standing"
	"github.com/proa-project/proa/internal/network/netnstest"
)

// outage has three pods: a client, an endpoint on the node "lost", and one on the node "other".
type outage struct {
	*tables
	proxy  *Proxy
	nodes  cache.Indexer
	client string
	now    time.Time
}

var (
	lostAddrs  = []string{netnstest.PodAddr(1) + "@lost", netnstest.PodAddr6(1) + "@lost"}
	otherAddrs = []string{netnstest.PodAddr(2) + "@other", netnstest.PodAddr6(2) + "@other"}
	bothAddrs  = append(lostAddrs[:2:2], otherAddrs...)
)

func newOutage(t *testing.T) *outage {
	o := &outage{tables: newTables(t, 3), now: time.Now()}
	o.client = o.Pods[0]
	o.nodes = cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
	o.proxy = &Proxy{
		config: Config{Log: slog.New(slog.NewTextHandler(t.Output(), nil))}, models: o.models,
		slices: cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{byService: func(o any) ([]string, error) {
			return []string{serviceOf(o)}, nil
		}}),
		nodes: corelisters.NewNodeLister(o.nodes), resets: newResets(func() {}),
	}
	o.Serve(o.Pods[2], "other", ":80")

	// The endpoint that is to be lost echoes, and keeps its connections open.
	o.Within(o.Pods[1], func() error {
		l, err := net.Listen("tcp", ":80")
		if err == nil {
			t.Cleanup(func() { l.Close() })
			go func() {
				for c, err := l.Accept(); err == nil; c, err = l.Accept() {
					go func() { _, _ = io.Copy(c, c); c.Close() }()
				}
			}()
		}
		return err
	})
	return o
}

// set replaces a Service's endpoints, and does what a sync does.
func (o *outage) set(s *v1.Service, endpoints ...string) {
	o.Helper()
	all := slicesFor(endpoints)
	for _, slice := range all {
		slice.Namespace, slice.Name = s.Namespace, s.Name+string(slice.AddressType)
		slice.Labels = map[string]string{discovery.LabelServiceName: s.Name}
		if s.Spec.ClusterIP == v1.ClusterIPNone {
			slice.Labels[v1.IsHeadlessService] = ""
		}
		if err := o.proxy.slices.Update(slice); err != nil {
			o.Fatal(err)
		}
	}
	for _, m := range o.models {
		m.setService(keyOf(s), s.Name, Compile(s, all, o.node))
	}
	o.sync(true)
}

func (o *outage) sync(changed bool) {
	o.Helper()
	o.proxy.node = o.node
	o.proxy.resets.notBefore = time.Time{}
	o.proxy.prepareResets(changed, o.now)
	o.Within(o.Path, func() error {
		err := errors.Join(apply(o.filter, o.models)...)
		o.proxy.sweep(o.now)
		return err
	})
}

// lose makes the first endpoint drop all packets, and its node silent.
func (o *outage) lose() {
	o.inLostPod("add table inet cut; add chain inet cut in { type filter hook input priority 0; }; add rule inet cut in th dport 80 drop")
	o.node.Standings = standing.Table{"lost": {Standing: standing.Silent, SilentSince: o.now.Add(-openGrace)}}
}

// loseJustNow is lose at the start of the grace period.
func (o *outage) loseJustNow() {
	o.lose()
	o.node.Standings = standing.Table{"lost": {Standing: standing.Silent, SilentSince: o.now}}
}

func (o *outage) inLostPod(rules string) {
	o.Helper()
	o.Within(o.Pods[1], func() error { return exec.Command("nft", rules).Run() })
}

// connect returns an idle connection to the first endpoint.
func (o *outage) connect(from, addr string) (conn net.Conn) {
	o.Helper()
	o.Within(from, func() (err error) {
		conn, err = (&net.Dialer{KeepAlive: -1, Timeout: time.Minute}).Dial("tcp", addr)
		return err
	})
	o.Cleanup(func() { conn.Close() })
	o.expectEcho(conn)
	return conn
}

func (o *outage) expectEcho(conn net.Conn) {
	o.Helper()
	_, err := conn.Write([]byte{1})
	if err == nil {
		err = o.read(conn)
	}
	if err != nil {
		o.Errorf("%s to %s: %v, want an echo", conn.LocalAddr(), conn.RemoteAddr(), err)
	}
}

func (o *outage) read(conn net.Conn) error {
	_ = conn.SetReadDeadline(time.Now().Add(10 * time.Second))
	_, err := conn.Read(make([]byte, 1))
	return err
}

func (o *outage) expectReset(conns ...net.Conn) {
	o.Helper()
	for _, conn := range conns {
		if err := o.read(conn); !errors.Is(err, syscall.ECONNRESET) {
			o.Errorf("%s to %s: %v, want a reset", conn.LocalAddr(), conn.RemoteAddr(), err)
		}
	}
}

func dualStack(s *v1.Service) { s.Spec.ClusterIPs = append(s.Spec.ClusterIPs, "fd00:43::5") }

func TestIdleConnectionsToASilentNodeAreReset(t *testing.T) {
	for _, loose := range []string{"1", "0"} {
		t.Run("loose="+loose, func(t *testing.T) { testResets(t, loose) })
	}
}

func testResets(t *testing.T, loose string) {
	o := newOutage(t)
	web := service("web", "10.43.0.5", nodePort, dualStack, sticky)
	o.set(web, lostAddrs...)
	o.Within(o.Path, func() error { return os.WriteFile("/proc/sys/net/netfilter/nf_conntrack_tcp_loose", []byte(loose), 0) })
	conns := []net.Conn{
		o.connect(o.client, "10.43.0.5:80"), o.connect(o.client, "[fd00:43::5]:80"),
		o.connect(o.Path, "10.43.0.5:80"), o.connect(o.Path, "[fd00:43::5]:80"),
		o.connect(o.Outside, netnstest.NodeAddr+":30080"), o.connect(o.Path, netnstest.NodeAddr+":30080"),
		o.connect(o.client, netnstest.PodAddr(1)+":80"), o.connect(o.Path, "["+netnstest.PodAddr6(1)+"]:80"),
	}

	o.lose()
	o.set(web, bothAddrs...)
	o.expectReset(conns...)
	if seen := o.seen(10, o.client, "10.43.0.5:80"); seen["other"] != 10 {
		t.Errorf("a client with session affinity reached %v, want only the other endpoint", seen)
	}
}

func TestConnectionsWithoutAnAlternativeSurviveAnOutage(t *testing.T) {
	o := newOutage(t)
	primary, replicas := service("primary", "10.43.0.5"), service("replicas", "10.43.0.6")
	o.set(primary, lostAddrs...)
	o.set(replicas, lostAddrs...)
	toPrimary, toReplicas := o.connect(o.client, "10.43.0.5:80"), o.connect(o.client, "10.43.0.6:80")
	direct := o.connect(o.client, netnstest.PodAddr(1)+":80")

	o.lose()
	o.set(primary, lostAddrs...)
	o.set(replicas, bothAddrs...)
	o.expectReset(toReplicas)
	o.inLostPod("delete table inet cut")
	o.expectEcho(toPrimary)
	o.expectEcho(direct)

	// An operator promotes a replica, so the lost endpoint leaves the Service.
	o.set(service("members", v1.ClusterIPNone), bothAddrs...)
	o.set(primary, otherAddrs...)
	o.expectReset(toPrimary)
	o.expectEcho(direct)
}

func TestPendingConnectionsAndUDPFlowsMoveToAnotherEndpoint(t *testing.T) {
	o := newOutage(t)
	web, dns := service("web", "10.43.0.5"), service("dns", "10.43.0.6", overUDP)
	o.set(web, lostAddrs...)
	o.set(dns, lostAddrs...)
	o.loseJustNow()

	var udp net.Conn
	var tcp int
	o.Within(o.client, func() (err error) {
		if udp, err = net.Dial("udp", "10.43.0.6:80"); err != nil {
			return err
		}
		if tcp, err = syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK, 0); err != nil {
			return err
		}
		_ = syscall.Connect(tcp, &syscall.SockaddrInet4{Addr: netip.MustParseAddr("10.43.0.5").As4(), Port: 80}) // it is in progress
		_, err = udp.Write([]byte{1})
		return err
	})
	defer udp.Close()
	pending := os.NewFile(uintptr(tcp), "a pending connection")
	defer pending.Close()

	o.set(web, bothAddrs...)
	o.set(dns, bothAddrs...)
	o.expectEcho(udp)
	_ = pending.SetReadDeadline(time.Now().Add(20 * time.Second))
	greeting := make([]byte, len("other"))
	if _, err := io.ReadFull(pending, greeting); err != nil || string(greeting) != "other" {
		t.Errorf("got %q, %v, want the other endpoint's greeting", greeting, err)
	}
}

func TestConnectionsToAnAPIServerThatHasLeftAreResetAfterAGracePeriod(t *testing.T) {
	o := newOutage(t)
	api, web := service("kubernetes", "10.43.0.1"), service("web", "10.43.0.5")
	api.Namespace = "default"
	o.set(api, lostAddrs...)
	o.set(web, lostAddrs...)
	watch, request := o.connect(o.client, "10.43.0.1:80"), o.connect(o.client, "10.43.0.5:80")

	o.set(api, otherAddrs...)
	o.set(web, otherAddrs...)
	o.expectEcho(watch)

	o.now = o.now.Add(apiGrace)
	o.set(api, otherAddrs...)
	o.expectReset(watch)
	o.expectEcho(request)

	o.now = o.now.Add(apiMemory)
	o.set(api, otherAddrs...)
	o.set(api, otherAddrs...)
	if o.models[0].resetting {
		t.Error("the chains that reset connections remain")
	}
}

func TestOpenConnectionsOutlastAPauseOfTheirHost(t *testing.T) {
	o := newOutage(t)
	api, web := service("kubernetes", "10.43.0.1"), service("web", "10.43.0.5")
	api.Namespace = "default"
	o.set(api, lostAddrs...)
	o.set(web, lostAddrs...)
	watch := o.connect(o.client, "10.43.0.1:80")
	conns := []net.Conn{o.connect(o.client, "10.43.0.5:80"), o.connect(o.client, netnstest.PodAddr(1)+":80")}

	o.loseJustNow()
	o.now = o.now.Add(openGrace - time.Millisecond)
	o.set(api, bothAddrs...)
	o.set(web, bothAddrs...)
	o.expectReset(watch)
	o.inLostPod("delete table inet cut")
	for _, conn := range conns {
		o.expectEcho(conn)
	}

	o.now = o.now.Add(time.Millisecond)
	o.sync(false)
	o.expectReset(conns...)
}

func TestTheEndOfEachNodesGracePeriodTriggersASync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		synced := make(chan time.Time)
		p := &Proxy{
			slices: cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{byService: cache.MetaNamespaceIndexFunc}),
			resets: newResets(func() { synced <- time.Now() }),
		}
		p.node.Standings = standing.Table{
			"first":  {Standing: standing.Silent, SilentSince: time.Now().Add(-time.Second)},
			"second": {Standing: standing.Silent, SilentSince: time.Now()},
		}
		for _, node := range []string{"first", "second"} {
			p.prepareResets(false, time.Now())
			if got := (<-synced).Sub(p.node.Standings[node].SilentSince); got != openGrace {
				t.Errorf("%s: got a sync after %v of silence, want %v", node, got, openGrace)
			}
		}
	})
}

func TestASilentNodeCannotEndConnectionsToAnothersAddress(t *testing.T) {
	victim := netnstest.PodAddr(1)
	for name, own := range map[string]func(*outage){
		"of a pod": func(o *outage) { o.set(service("db", "10.43.0.6"), victim+"@other") },
		"of a host": func(o *outage) {
			n := &v1.Node{Status: v1.NodeStatus{Addresses: []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: victim}}}}
			n.Name = "other"
			_ = o.nodes.Add(n) // it has a name
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutage(t)
			own(o)
			direct := o.connect(o.client, victim+":80")

			o.node.Standings = standing.Table{"lost": {Standing: standing.Silent}}
			o.set(service("web", "10.43.0.5"), bothAddrs...)
			o.expectEcho(direct)
		})
	}
}
