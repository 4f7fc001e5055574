package podnet

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter"
)

// testHost simulates a node: a network namespace with one link to the test's other host.
type testHost struct {
	path    string
	network *Network
	tunnel  *Tunnel
	peer    Peer
}

// newHostPair returns two hosts connected by a link with the given MTU.
func newHostPair(t *testing.T, mtu int) (a, b *testHost) {
	t.Helper()
	a, b = &testHost{path: netnstest.New(t, "machine-a")}, &testHost{path: netnstest.New(t, "machine-b")}
	join(t, a.path, b.path, mtu)
	base := dualConfig(t)
	for i, m := range []*testHost{a, b} {
		c := base
		c.ClusterID = []string{"aaaa", "bbbb"}[i] + base.ClusterID[4:]
		c.StateDir += m.path[len(m.path)-1:]
		c.Subnets = slices.Clone(base.Subnets)
		if i == 1 {
			shifted := base.Subnets[0].Cluster.Addr().As4()
			shifted[2] = 1
			c.Subnets[0].Pods = netip.PrefixFrom(netip.AddrFrom4(shifted), 24)
			shifted6 := base.Subnets[1].Cluster.Addr().As16()
			shifted6[7] = 1
			c.Subnets[1].Pods = netip.PrefixFrom(netip.AddrFrom16(shifted6), 64)
		}
		m.peer = Peer{Pods: c.Subnets[0].Pods, SecondPods: c.Subnets[1].Pods, Machine: netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)})}
		m.peer.noWireGuard = true // until a test gives it a key
		within(t, m.path, func() (err error) {
			c.Filter, err = packetfilter.New(packetfilter.Config{ClusterID: c.ClusterID, CopyBans: true, Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				return err
			}
			c.NodePorts = []uint16{6443}
			m.network, err = New(c)
			m.tunnel = NewTunnel(c.ClusterID, 77, []netip.Prefix{c.Subnets[0].Pods, c.Subnets[1].Pods}, c.Filter)
			return err
		})
	}
	return a, b
}

// plainPeer returns a third node that is reached over VXLAN, whether or not this kernel has WireGuard.
func plainPeer(machine netip.Addr) Peer {
	return Peer{Pods: netip.MustParsePrefix("10.255.7.0/24"), Machine: machine, noWireGuard: true}
}

// join two namespaces by a link, as 192.0.2.1 and 192.0.2.2, and 2001:db8::1 and 2001:db8::2.
func join(t *testing.T, a, b string, mtu int) {
	t.Helper()
	within(t, a, func() error {
		return netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "wire", MTU: mtu}, PeerName: "far"})
	})
	within(t, a, func() error {
		far, err := netlink.LinkByName("far")
		if err != nil {
			return err
		}
		return moveTo(far, b)
	})
	for i, end := range []struct{ path, name string }{{a, "wire"}, {b, "far"}} {
		within(t, end.path, func() error {
			link, err := netlink.LinkByName(end.name)
			if err != nil {
				return err
			}
			addr, err := netlink.ParseAddr([]string{"192.0.2.1/24", "192.0.2.2/24"}[i])
			if err != nil {
				return err
			}
			if err := netlink.LinkSetMTU(link, mtu); err != nil {
				return err
			}
			addr6, err := netlink.ParseAddr([]string{"2001:db8::1/64", "2001:db8::2/64"}[i])
			if err != nil {
				return err
			}
			addr6.Flags = 2 // IFA_F_NODAD
			if err := netlink.AddrAdd(link, addr6); err != nil {
				return err
			}
			if err := netlink.AddrAdd(link, addr); err != nil {
				return err
			}
			return netlink.LinkSetUp(link)
		})
	}
}

func (m *testHost) sync(t *testing.T, peers ...Peer) {
	t.Helper()
	within(t, m.path, func() error { return m.tunnel.Sync(peers) })
}

// pod creates a pod on the host that responds on port 80 with the client's address.
func (m *testHost) pod(t *testing.T, name string, ports ...HostPort) (ns string, addrs []netip.Addr) {
	t.Helper()
	ns = netnstest.New(t, name)
	within(t, m.path, func() (err error) {
		addrs, err = m.network.Attach(t.Context(), name, ns, ports)
		return err
	})
	greeter(t, ns, ":80")
	return ns, addrs
}

func TestPodsReachEachOtherAcrossNodes(t *testing.T) {
	a, b := newHostPair(t, 1400)
	a.sync(t, b.peer)
	b.sync(t, a.peer)
	nsA, podA := a.pod(t, "pod-a")
	nsB, podB := b.pod(t, "pod-b")
	for _, c := range []struct {
		from   string
		to     []netip.Addr
		source []netip.Addr
	}{{nsA, podB, podA}, {nsB, podA, podB}, {a.path, podB, a.network.NodeAddrs()}} {
		for i, to := range c.to {
			if got := greetFrom(t, c.from, netip.AddrPortFrom(to, 80).String()); got != c.source[i].String() {
				t.Errorf("%s is seen as %s, want %s", c.from, got, c.source[i])
			}
		}
	}
	within(t, a.path, func() error {
		link, err := netlink.LinkByName(a.tunnel.name)
		if err == nil && link.Attrs().MTU != 1350 {
			t.Errorf("the tunnel's MTU is %d over a link of 1400", link.Attrs().MTU)
		}
		return err
	})
}

// The hosts' IP family may change, and may differ from the pods'.
func TestHostsReachEachOtherOverIPv6(t *testing.T) {
	a, b := newHostPair(t, 1400)
	a.sync(t, b.peer)
	a.peer.Machine, b.peer.Machine = netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::2")
	a.sync(t, b.peer)
	b.sync(t, a.peer)
	nsA, podA := a.pod(t, "pod-a")
	_, podB := b.pod(t, "pod-b")
	for i, to := range podB {
		if got := greetFrom(t, nsA, netip.AddrPortFrom(to, 80).String()); got != podA[i].String() {
			t.Errorf("%s is seen as %s, want %s", nsA, got, podA[i])
		}
	}
	greeter(t, b.path, "[2001:db8::2]:81")
	if got := greetFrom(t, nsA, "[2001:db8::2]:81"); got != "2001:db8::1" {
		t.Errorf("outside of the cluster a pod is seen as %s, want its host's address", got)
	}
	within(t, a.path, func() error {
		link, err := netlink.LinkByName(a.tunnel.name)
		if err == nil && link.Attrs().MTU != 1330 {
			t.Errorf("the tunnel's MTU is %d over a link of 1400", link.Attrs().MTU)
		}
		return err
	})
}

// As nodes are added, moved and removed, the kernel's state matches the last Sync.
func TestTunnelFollowsItsPeers(t *testing.T) {
	a, b := newHostPair(t, 1500)
	other := b.peer
	other.Machine = netip.MustParseAddr("192.0.2.9")
	third := plainPeer(netip.MustParseAddr("192.0.2.3"))
	entries := func() (routes, forwarding []string) {
		within(t, a.path, func() error {
			link, err := netlink.LinkByName(a.tunnel.name)
			if err != nil {
				return err
			}
			list, err := netlink.RouteList(link, netlink.FAMILY_V4)
			for _, r := range list {
				routes = append(routes, r.Dst.String())
			}
			fdb, _ := netlink.NeighList(link.Attrs().Index, 7) // AF_BRIDGE
			for _, e := range fdb {
				forwarding = append(forwarding, e.IP.String())
			}
			return err
		})
		return routes, forwarding
	}
	a.sync(t, other, third)
	a.sync(t, b.peer)
	routes, forwarding := entries()
	if strings.Join(routes, " ") != b.peer.Pods.String() || strings.Join(forwarding, " ") != "192.0.2.2" {
		t.Errorf("routes %v, forwarding %v", routes, forwarding)
	}
	again := NewTunnel(strings.TrimPrefix(a.tunnel.name, "proax"), 77, a.peer.Ranges(), a.network.config.Filter) // after a restart
	within(t, a.path, func() error { return again.Sync([]Peer{third}) })
	if routes, forwarding = entries(); strings.Join(routes, " ") != third.Pods.String() || strings.Join(forwarding, " ") != "192.0.2.3" {
		t.Errorf("after a restart: routes %v, forwarding %v", routes, forwarding)
	}
	within(t, a.path, func() error {
		if err := again.Sync(nil); err != nil {
			return err
		}
		if linkExists(again.name) {
			t.Error("a tunnel exists without peers")
		}
		return nil
	})
}

func moveTo(link netlink.Link, path string) error {
	ns, err := netns.GetFromPath(path)
	if err != nil {
		return err
	}
	defer ns.Close()
	return netlink.LinkSetNsFd(link, int(ns))
}

// A host process that connects to a node port on 127.0.0.1 may be served by a pod on another node.
func TestLoopbackClientsReachOtherNodes(t *testing.T) {
	a, b := newHostPair(t, 1500)
	a.sync(t, b.peer)
	b.sync(t, a.peer)
	_, podB := b.pod(t, "pod-b")
	ports := nft.NewChange(tableID(nft.IPv4, a.network.config.ClusterID)) // as a node port would
	ports.PutElement(hostPorts, nft.Element{Key: nft.Key(uint8(unix.IPPROTO_TCP), uint16(8080)), Value: nft.Key(podB[0], uint16(80))})
	within(t, a.path, func() error { return a.network.config.Filter.Apply(ports) })
	if got := greetFrom(t, a.path, "127.0.0.1:8080"); got != a.network.NodeAddrs()[0].String() {
		t.Errorf("the client is seen as %s, want its node's address %s", got, a.network.NodeAddrs()[0])
	}
}

// Peers.Run responds to every removal from the tunnel's link with a rewrite, so a rewrite must remove nothing.
func TestRewritingAnUnchangedTunnelTriggersNoFurtherSync(t *testing.T) {
	a, b := newHostPair(t, 1500)
	a.sync(t, b.peer)
	var removals <-chan map[int]bool
	within(t, a.path, func() (err error) {
		removals, err = watchRemovals(t.Context())
		return err
	})

	var tunnel, wire netlink.Link
	within(t, a.path, func() (err error) {
		a.tunnel.forget(map[int]bool{everyLink: true})
		if err := a.tunnel.Sync([]Peer{b.peer}); err != nil {
			return err
		}
		if tunnel, err = netlink.LinkByName(a.tunnel.name); err != nil {
			return err
		}
		if wire, err = netlink.LinkByName("wire"); err != nil {
			return err
		}
		// This removal is reported after those of the rewrite.
		addr, _ := netlink.ParseAddr("2001:db8::1/64")
		return netlink.AddrDel(wire, addr)
	})

	for links := range removals {
		if links[tunnel.Attrs().Index] || links[everyLink] {
			t.Fatalf("got removals from the links %v, want none from the tunnel", links)
		}
		if links[wire.Attrs().Index] {
			return
		}
	}
	t.Fatal("the notifications have ended")
}
