package podnet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"pgregory.net/rapid"

	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter"
	"github.com/proa-project/proa/internal/sys/hosttest"
)

// otherTests is left to the clusters of concurrent tests, whose ranges have no route while they restart.
var otherTests = cidrs.Ranges{Cluster: netip.MustParsePrefix("10.0.0.0/9")}

func testConfig(t *testing.T) Config {
	t.Helper()
	hosttest.NeedRoot(t)
	ranges, err := cidrs.Choose(cidrs.Ranges{}, otherTests)
	if err != nil {
		t.Fatal(err)
	}
	return configFor(t, ranges)
}

// dualConfig enables IPv6 forwarding, so it must be used in a dedicated network namespace.
func dualConfig(t *testing.T) Config {
	t.Helper()
	c := testConfig(t)
	want, err := cidrs.Of([]netip.Prefix{c.Subnets[0].Cluster, netip.MustParsePrefix("fd00:10:42::/56")}, nil)
	if err == nil {
		want, err = cidrs.Choose(want)
	}
	if err != nil {
		t.Fatal(err)
	}
	return configFor(t, want)
}

func configFor(t *testing.T, ranges cidrs.Ranges) Config {
	t.Helper()
	id := fmt.Sprintf("%08x", os.Getpid()+time.Now().Nanosecond())[:8]
	filter, err := packetfilter.New(packetfilter.Config{ClusterID: id, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return Config{
		Filter:    filter,
		ClusterID: id,
		Subnets:   subnets(ranges),
		StateDir:  filepath.Join(t.TempDir(), "network"),
	}
}

// subnets returns the subnets of a cluster's first node.
func subnets(r cidrs.Ranges) (all []Subnet) {
	for _, c := range r.Clusters() {
		all = append(all, Subnet{Pods: netip.PrefixFrom(c.Addr(), cidrs.NodeBits(c, 0)), Cluster: c,
			Service: cidrs.InFamily(r.Services(), c.Addr())})
	}
	return all
}

func start(t *testing.T, c Config) *Network {
	t.Helper()
	n, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(Remove(c.ClusterID), packetfilter.Remove(c.ClusterID)); err != nil {
			t.Errorf("remove: %v", err)
		}
	})
	return n
}

func within(t *testing.T, path string, do func() error) {
	t.Helper()
	if err := netnstest.Inside(path, do); err != nil {
		t.Fatal(err)
	}
}

// greeter replies to each connection with the client's address.
func greeter(t *testing.T, path, addr string) {
	t.Helper()
	within(t, path, func() error {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			return err
		}
		t.Cleanup(func() { l.Close() })
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
				io.WriteString(c, host)
				c.Close()
			}
		}()
		return nil
	})
}

// greet returns a greeter's response. It waits long enough for a busy host, so the connection must be accepted or
// rejected.
func greet(addr string) (string, error) { return greetWithin(addr, time.Minute) }

// tryGreet is like greet for a connection that may be dropped.
func tryGreet(addr string) (string, error) { return greetWithin(addr, 5*time.Second) }

func greetWithin(addr string, timeout time.Duration) (string, error) {
	c, err := net.DialTimeout("tcp", addr, timeout)
	if err != nil {
		return "", err
	}
	defer c.Close()
	data, err := io.ReadAll(c)
	return string(data), err
}

func greetFrom(t *testing.T, path, addr string) (source string) {
	t.Helper()
	within(t, path, func() (err error) {
		source, err = greet(addr)
		return err
	})
	return source
}

func attach(t *testing.T, n *Network, id, ns string, ports ...HostPort) netip.Addr {
	t.Helper()
	return attachAll(t, n, id, ns, ports...)[0]
}

func attachAll(t *testing.T, n *Network, id, ns string, ports ...HostPort) []netip.Addr {
	t.Helper()
	addrs, err := n.Attach(context.Background(), id, ns, ports)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Detach(context.Background(), id); err != nil {
			t.Errorf("detach: %v", err)
		}
	})
	return addrs
}

func TestPodsAndNodeReachEachOtherByTheirOwnAddresses(t *testing.T) {
	n := start(t, testConfig(t))
	nsA, nsB := netnstest.New(t, "a"), netnstest.New(t, "b")
	a, b := attach(t, n, "a", nsA), attach(t, n, "b", nsB)
	if accepts, err := readIPv6(linkName(n.config.ClusterID, "a"), "accept_ra"); err != nil || accepts != "0" {
		t.Errorf("accept_ra of a pod's link is %q, %v: the pod could change the node's routes", accepts, err)
	}
	greeter(t, nsB, ":80")
	if got := greetFrom(t, nsA, b.String()+":80"); got != a.String() {
		t.Errorf("pod to pod: the server sees %s, want %s", got, a)
	}
	got, err := greet(b.String() + ":80")
	if err != nil || got != n.NodeAddrs()[0].String() {
		t.Errorf("node to pod: the server sees %q, %v; want %s", got, err, n.NodeAddrs()[0])
	}
	node := n.NodeAddrs()[0].String()
	greeter(t, "/proc/self/ns/net", node+":34567")
	if got := greetFrom(t, nsA, node+":34567"); got != a.String() {
		t.Errorf("pod to node: the server sees %s, want %s", got, a)
	}
}

func TestHostPorts(t *testing.T) {
	n := start(t, testConfig(t))
	nsA, nsB := netnstest.New(t, "a"), netnstest.New(t, "b")
	a := attach(t, n, "a", nsA, HostPort{Protocol: "tcp", HostPort: 28080, ContainerPort: 80},
		HostPort{Protocol: "tcp", HostIP: netip.MustParseAddr("127.0.0.1"), HostPort: 28081, ContainerPort: 80})
	attach(t, n, "b", nsB)
	greeter(t, nsA, ":80")
	for _, addr := range []string{"127.0.0.1:28080", "127.0.0.1:28081", n.NodeAddrs()[0].String() + ":28080"} {
		if _, err := greet(addr); err != nil {
			t.Errorf("from the node, %s: %v", addr, err)
		}
	}
	node := n.NodeAddrs()[0].String()
	greetFrom(t, nsB, node+":28080")
	if got := greetFrom(t, nsA, node+":28080"); got == a.String() {
		t.Errorf("a pod reaches itself with its own source %s; the reply can't come back that way", got)
	}
	if _, err := tryGreet(node + ":28081"); err == nil {
		t.Error("a port of 127.0.0.1 alone responds on another address")
	}
	if err := n.Detach(context.Background(), "a"); err != nil {
		t.Fatal(err)
	}
	if _, err := tryGreet("127.0.0.1:28080"); err == nil {
		t.Error("the host port responds after Detach")
	}
}

func TestHostPort53LeavesLoopbackToTheHostsResolver(t *testing.T) {
	n, ns := start(t, testConfig(t)), netnstest.New(t, "dns")
	greeter(t, ns, ":8080")
	attach(t, n, "dns", ns, HostPort{Protocol: "tcp", HostPort: 53, ContainerPort: 8080})

	if _, err := greet(netip.AddrPortFrom(n.NodeAddrs()[0], 53).String()); err != nil {
		t.Errorf("at the node's address: %v", err)
	}
	if _, err := tryGreet("127.153.0.53:53"); err == nil {
		t.Error("the pod responds on loopback")
	}
}

// A client that keeps its UDP socket is served by the pod that has the port now, also if
// the old one's network goes last.
func TestUDPHostPortFollowsItsPod(t *testing.T) {
	n := start(t, testConfig(t))
	port := HostPort{Protocol: "udp", HostPort: 28083, ContainerPort: 53}
	client, err := net.Dial("udp4", "127.0.0.1:28083")
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	asked := 0
	ask := func() string {
		resp := make([]byte, 16)
		for attempt := range 5 { // "connection refused" is the response to an earlier request
			asked++
			requestID := strconv.Itoa(asked)
			_, _ = client.Write([]byte(requestID))
			_ = client.SetReadDeadline(time.Now().Add(time.Second << attempt))
			for {
				n, err := client.Read(resp)
				if err != nil {
					break
				}
				if name, ok := strings.CutSuffix(string(resp[:n]), " "+requestID); ok { // otherwise it is a late response
					return name
				}
			}
		}
		return "nobody"
	}
	ask() // creates a conntrack entry without a backend
	for _, name := range []string{"one", "two"} {
		ns := netnstest.New(t, name)
		echo(t, ns, ":53", name)
		attach(t, n, name, ns, port)
		if got := ask(); got != name {
			t.Errorf("%s responds, want %s", got, name)
		}
	}
	if err := n.Detach(context.Background(), "one"); err != nil {
		t.Fatal(err)
	}
	if got := ask(); got != "two" {
		t.Errorf("after the first pod is gone %s responds, want two", got)
	}
}

// echo replies to each packet with a text and what was in the packet.
func echo(t *testing.T, path, addr, text string) {
	t.Helper()
	within(t, path, func() error {
		c, err := net.ListenPacket("udp4", addr)
		if err != nil {
			return err
		}
		t.Cleanup(func() { c.Close() })
		go func() {
			for buffer := make([]byte, 9); ; {
				n, from, err := c.ReadFrom(buffer)
				if err != nil {
					return
				}
				_, _ = c.WriteTo([]byte(text+" "+string(buffer[:n])), from)
			}
		}()
		return nil
	})
}

// udev replaces the hardware address of a link unless its creator has set it
// (addr_assign_type 3, NET_ADDR_SET): pods would then send to an address that the
// node no longer has.
func TestLinksAreCreatedWithTheirHardwareAddress(t *testing.T) {
	c := testConfig(t)
	n := start(t, c)
	attach(t, n, "a", netnstest.New(t, "a"))
	tunnel := NewTunnel(c.ClusterID, 78, []netip.Prefix{c.Subnets[0].Pods}, c.Filter)
	if err := tunnel.Sync([]Peer{plainPeer(netip.MustParseAddr("192.0.2.3"))}); err != nil {
		t.Fatal(err)
	}

	// /sys shows the network namespace of whoever mounted it.
	sys := t.TempDir()
	if err := syscall.Mount("sysfs", sys, "sysfs", syscall.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(sys, syscall.MNT_DETACH) })
	for _, link := range []string{nodeLinkName(c.ClusterID), linkName(c.ClusterID, "a"), tunnelName(c.ClusterID)} {
		kind, err := os.ReadFile(sys + "/class/net/" + link + "/addr_assign_type")
		if err != nil || strings.TrimSpace(string(kind)) != "3" {
			t.Errorf("%s: addr_assign_type %q, %v; want 3", link, kind, err)
		}
	}
}

func TestUnknownClusterAddressesAreRejectedImmediately(t *testing.T) {
	c := testConfig(t)
	start(t, c)
	for _, r := range []netip.Prefix{c.Subnets[0].Cluster, c.Subnets[0].Service} {
		wantRejected(t, r.Addr().Next().Next().Next())
	}
}

// wantRejected checks that a rule rejects a connection. Without the rule, it fails too, but only when neighbor discovery
// for the address times out.
func wantRejected(t *testing.T, addr netip.Addr) {
	t.Helper()
	_, err := greet(netip.AddrPortFrom(addr, 80).String())
	if !errors.Is(err, syscall.EHOSTUNREACH) && !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("connect to %s: %v, want a rejection", addr, err)
	}

	neighbors, err := exec.Command("ip", "neighbor", "show", "to", addr.String()).CombinedOutput()
	if err != nil || len(neighbors) > 0 {
		t.Errorf("the kernel tried to resolve %s: %s (%v)", addr, neighbors, err)
	}
}

func TestAttachTwiceAndRestart(t *testing.T) {
	c := testConfig(t)
	n := start(t, c)
	ns := netnstest.New(t, "a")
	first := attach(t, n, "a", ns, HostPort{Protocol: "tcp", HostPort: 28082, ContainerPort: 80})
	if again := attach(t, n, "a", ns); again != first {
		t.Errorf("second attach gives %s, the first gave %s", again, first)
	}
	greeter(t, ns, ":80")
	restarted, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	if again := attach(t, restarted, "a", ns); again != first {
		t.Errorf("after a restart attach gives %s, want %s", again, first)
	}
	if _, err := greet("127.0.0.1:28082"); err != nil {
		t.Errorf("host port after a restart: %v", err)
	}
	if other := attach(t, restarted, "b", netnstest.New(t, "b")); other == first {
		t.Errorf("%s was given twice", other)
	}
}

// recordingFilter remembers the rules.
type recordingFilter struct {
	PacketFilter
	table *nft.Table
}

func (f *recordingFilter) Apply(changes ...*nft.Change) error {
	for _, c := range changes {
		f.table.Apply(c)
	}
	return f.PacketFilter.Apply(changes...)
}

// When the node's range grows, pods keep their addresses and new ones get those of the larger range, which are
// translated on the way out of the cluster.
func TestGrow(t *testing.T) {
	c := testConfig(t)
	filter := &recordingFilter{c.Filter, nft.NewTable(tableID(nft.IPv4, c.ClusterID))}
	c.Filter = filter
	large := c.Subnets[0].Pods
	c.Subnets[0].Pods = netip.PrefixFrom(large.Addr(), 30) // one address for a pod
	n := start(t, c)
	nsA, nsB := netnstest.New(t, "a"), netnstest.New(t, "b")
	a := attach(t, n, "a", nsA)
	if _, err := n.Attach(t.Context(), "b", nsB, nil); err == nil {
		t.Fatal("two pods have addresses in a range for one")
	}
	if err := n.Grow([]netip.Prefix{large}); err != nil {
		t.Fatal(err)
	}
	b := attach(t, n, "b", nsB)
	greeter(t, nsA, ":80")
	if got := greetFrom(t, nsB, a.String()+":80"); got != b.String() {
		t.Errorf("pod to pod: the server sees %s, want %s", got, b)
	}
	if want := "ip saddr " + large.String() + " ip daddr != " + c.Subnets[0].Cluster.String() + " masquerade"; !strings.Contains(filter.table.String(), want) {
		t.Errorf("no rule has %q:\n%s", want, filter.table.String())
	}
}

func TestAttachToAMissingNamespaceLeavesNothing(t *testing.T) {
	c := testConfig(t)
	n := start(t, c)
	if _, err := n.Attach(context.Background(), "x", "/run/netns/does-not-exist", nil); err == nil || !strings.Contains(err.Error(), "does-not-exist") {
		t.Errorf("got %v, want an error that names the path", err)
	}
	if got := n.Sandboxes(); len(got) != 0 {
		t.Errorf("sandboxes %v stay", got)
	}
	entries, _ := os.ReadDir(c.StateDir)
	if len(entries) != 0 {
		t.Errorf("state %v stays", entries)
	}
}

func TestRemoveLeavesNothing(t *testing.T) {
	c := testConfig(t)
	start(t, c)
	for range 2 { // removing nothing is no error
		if err := errors.Join(Remove(c.ClusterID), packetfilter.Remove(c.ClusterID)); err != nil {
			t.Fatal(err)
		}
	}
	if linkExists(nodeLinkName(c.ClusterID)) {
		t.Error("the anchor stays")
	}
	out, err := exec.Command("nft", "list", "tables").CombinedOutput()
	if err != nil || strings.Contains(string(out), tableID(nft.IPv4, c.ClusterID).Name) {
		t.Errorf("tables %s, %v", out, err)
	}
}

func TestIPAMNeverAllocatesAnAddressTwice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := netip.MustParsePrefix("10.1.2.0/29") // .1 node, .2–.6 pods, .7 broadcast
		p := newIPAM(r)
		held := map[netip.Addr]bool{}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			if len(held) > 0 && rapid.Bool().Draw(t, "free") {
				for a := range held {
					p.release(a)
					delete(held, a)
					break
				}
				continue
			}
			a, ok := p.allocate()
			switch {
			case !ok && len(held) != 5:
				t.Fatalf("reports that it is full with %d of 5 held", len(held))
			case ok && (held[a] || a == nodeAddr(r) || !r.Contains(a) || a == netip.MustParseAddr("10.1.2.7") || a == r.Addr()):
				t.Fatalf("gave %s; held %v", a, held)
			case ok:
				held[a] = true
			}
		}
	})
}

func TestRemoveDeletesTheLinkOfALingeringNamespace(t *testing.T) {
	removed := testConfig(t)
	attach(t, start(t, removed), "a", netnstest.New(t, "a"))
	other := testConfig(t)
	attach(t, start(t, other), "b", netnstest.New(t, "b"))
	if err := Remove(removed.ClusterID); err != nil {
		t.Fatal(err)
	}
	if linkExists(linkName(removed.ClusterID, "a")) {
		t.Error("the pod's link remains")
	}
	if !linkExists(linkName(other.ClusterID, "b")) {
		t.Error("the link of another cluster's pod is gone")
	}
}

func TestRemoveComparesTheWholeClusterID(t *testing.T) {
	prefix := testConfig(t).ClusterID[:5]
	ids := []string{prefix + "111", prefix + "222"}
	for _, id := range ids {
		c := testConfig(t)
		filterID := c.ClusterID
		t.Cleanup(func() { _ = packetfilter.Remove(filterID) })
		c.ClusterID = id
		n := start(t, c)
		for _, pod := range []string{id + "new", id + "old"} {
			attach(t, n, pod, netnstest.New(t, pod))
		}
		old, err := netlink.LinkByName(linkName(id, id+"old"))
		if err != nil || old.Attrs().Alias != nodeLinkName(id) {
			t.Fatalf("%+v, %v", old, err)
		}
		if err := netlink.LinkSetAlias(old, ""); err != nil { // as a kill before the alias is set leaves it
			t.Fatal(err)
		}
	}
	if err := Remove(ids[0]); err != nil {
		t.Fatal(err)
	}
	for _, id := range ids {
		for _, pod := range []string{id + "new", id + "old"} {
			if exists := linkExists(linkName(id, pod)); exists != (id == ids[1]) {
				t.Errorf("after removing %s, the link of %s exists: %t", ids[0], pod, exists)
			}
		}
	}
}

func BenchmarkAttach(b *testing.B) {
	ranges, err := cidrs.Choose(cidrs.Ranges{}, otherTests)
	if err != nil {
		b.Fatal(err)
	}
	filter, err := packetfilter.New(packetfilter.Config{ClusterID: "be9c4a11", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	c := Config{Filter: filter, ClusterID: "be9c4a11", Subnets: subnets(ranges), StateDir: b.TempDir()}
	n, err := New(c)
	if err != nil {
		b.Fatal(err)
	}
	defer packetfilter.Remove(c.ClusterID)
	defer Remove(c.ClusterID)
	for b.Loop() {
		b.StopTimer()
		name := fmt.Sprintf("proabench-%d", os.Getpid())
		if out, err := exec.Command("ip", "netns", "add", name).CombinedOutput(); err != nil {
			b.Fatal(string(out))
		}
		b.StartTimer()
		if _, err := n.Attach(context.Background(), "x", "/run/netns/"+name, nil); err != nil {
			b.Fatal(err)
		}
		b.StopTimer()
		_ = n.Detach(context.Background(), "x")
		_ = exec.Command("ip", "netns", "del", name).Run()
		time.Sleep(50 * time.Millisecond) // the link goes asynchronously, and its name with it
		b.StartTimer()
	}
}
