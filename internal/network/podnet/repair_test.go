package podnet

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/sys/waittest"
)

// TestRemovedRoutesAreRestored simulates systemd-networkd removing routes from links that it matches, and `sysctl
// --system` disabling forwarding.
func TestRemovedRoutesAreRestored(t *testing.T) {
	m, _ := newHostPair(t, 1500)
	nsA, _ := m.pod(t, "a")
	_, b := m.pod(t, "b")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		ended <- netnstest.Inside(m.path, func() error { return m.network.Run(ctx, slog.New(slog.DiscardHandler)) })
	}()
	for _, c := range []struct {
		name   string
		change func() error
	}{
		{"addresses", func() error { return removeAddresses(nodeLinkName(m.network.config.ClusterID)) }},
		{"routes", func() error { return removeRoutes("") }},
		{"forwarding", func() error {
			return errors.Join(os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("0"), 0), setIPv6("all", "forwarding", "0"))
		}},
		{"the node's link", func() error { return removeLink(nodeLinkName(m.network.config.ClusterID)) }},
	} {
		within(t, m.path, c.change)
		for _, addr := range b {
			awaitResponse(t, nsA, netip.AddrPortFrom(addr, 80).String(), "without "+c.name)
		}
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestRoutesLostWithoutANotificationAreRestored(t *testing.T) {
	m, _ := newHostPair(t, 1500)
	within(t, m.path, func() error {
		bridge, err := netlink.LinkByName(nodeLinkName(m.network.config.ClusterID))
		if err != nil {
			return err
		}
		before, _ := netlink.RouteList(bridge, netlink.FAMILY_V4)
		if err := errors.Join(netlink.LinkSetDown(bridge), netlink.LinkSetUp(bridge)); err != nil {
			return err
		}

		_, err = m.network.repair(nil)
		if after, _ := netlink.RouteList(bridge, netlink.FAMILY_V4); len(before) == 0 || len(after) != len(before) {
			t.Errorf("the bridge had the routes %v, and now has %v", before, after)
		}
		return err
	})
}

// TestRemovedRoutesToOtherNodesAreRestored checks the same for the tunnel links, which Peers maintains.
func TestRemovedRoutesToOtherNodesAreRestored(t *testing.T) {
	a, b := newHostPair(t, 1500)
	a.sync(t, b.peer)
	b.sync(t, a.peer)
	nsA, _ := a.pod(t, "pod-a")
	_, podB := b.pod(t, "pod-b")
	var removals <-chan map[int]bool
	within(t, a.path, func() (err error) {
		if removals, err = watchRemovals(t.Context()); err != nil {
			return err
		}
		return removeRoutes(a.tunnel.name)
	})

	// One report of the link is enough: the routes of both families are gone by now, and Sync rewrites them all.
	for deadline := time.After(time.Minute); a.tunnel.applied != nil; {
		select {
		case links := <-removals:
			within(t, a.path, func() error { a.tunnel.forget(links); return nil })
		case <-deadline:
			t.Fatalf("the removal of the routes of %s was not reported", a.tunnel.name)
		}
	}
	a.sync(t, b.peer)
	for _, addr := range podB {
		awaitResponse(t, nsA, netip.AddrPortFrom(addr, 80).String(), "without the routes of "+a.tunnel.name)
	}
}

func awaitResponse(t *testing.T, from, addr, when string) {
	t.Helper()
	waittest.Retry(t, time.Minute, addr+" responds "+when, func() error {
		return netnstest.Inside(from, func() error {
			_, err := tryGreet(addr)
			return err
		})
	})
}

func removeAddresses(link string) error {
	l, err := netlink.LinkByName(link)
	if err != nil {
		return err
	}
	addrs, err := netlink.AddrList(l, netlink.FAMILY_ALL)
	for i := range addrs {
		err = errors.Join(err, netlink.AddrDel(l, &addrs[i]))
	}
	return err
}

// removeRoutes removes all routes, or those of one link, that the kernel has not made itself.
func removeRoutes(link string) (err error) {
	var l netlink.Link
	if link != "" {
		if l, err = netlink.LinkByName(link); err != nil {
			return err
		}
	}
	routes, err := netlink.RouteList(l, netlink.FAMILY_ALL)
	for i := range routes {
		if routes[i].Protocol != 2 { // RTPROT_KERNEL
			err = errors.Join(err, netlink.RouteDel(&routes[i]))
		}
	}
	return err
}
