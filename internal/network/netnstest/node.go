package netnstest

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/proa-project/proa/internal/sys/hosttest"
)

// Node simulates a host, its pods and an outside neighbor, each in a separate network namespace. No traffic leaves
// them, and the real host's tables are not modified.
//
//	outside 192.0.2.100 ── 192.0.2.1 node ── pods 10.42.0.2, 10.42.0.3 (fd00:42::2, …)
type Node struct {
	testing.TB
	Path, Outside string
	Pods          []string
}

// Addresses of the Node and its neighbor on the link between them.
const (
	NodeAddr    = "192.0.2.1"
	OutsideAddr = "192.0.2.100"
)

// PodAddr returns the IPv4 address of the i-th pod.
func PodAddr(i int) string { return fmt.Sprintf("10.42.0.%d", i+2) }

// PodAddr6 returns the IPv6 address of the i-th pod.
func PodAddr6(i int) string { return fmt.Sprintf("fd00:42::%d", i+2) }

// NewNode creates a Node with the given number of pods. It is deleted when the test ends.
func NewNode(t testing.TB, pods int) *Node {
	t.Helper()
	hosttest.NeedRoot(t)
	n := &Node{TB: t}
	n.Path = New(n, "node")
	n.Outside = New(n, "outside")
	n.connect(n.Outside, "out0", NodeAddr+"/24", OutsideAddr+"/24", "", "")
	for i := range pods {
		pod := New(n, fmt.Sprint("pod", i))
		n.Pods = append(n.Pods, pod)
		n.connect(pod, fmt.Sprint("pod", i), "10.42.0.1/32", PodAddr(i)+"/32", "fd00:42::1/128", PodAddr6(i)+"/128")
	}
	n.Within(n.Path, func() error {
		for _, file := range []string{"ipv4/ip_forward", "ipv6/conf/all/forwarding", "ipv4/conf/all/route_localnet"} {
			if err := os.WriteFile("/proc/sys/net/"+file, []byte("1"), 0); err != nil {
				return err
			}
		}
		// Route the Service CIDR to a bridge without ports, which discards packets that were not DNATed.
		if err := netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "services", Flags: net.FlagUp}}); err != nil {
			return err
		}
		return route("services", "10.43.0.0/16", "10.42.0.1", "fd00:43::/112", "fd00:42::1")
	})
	return n
}

func route(link string, pairs ...string) error {
	l, err := netlink.LinkByName(link)
	if err != nil {
		return err
	}
	for i := 0; i < len(pairs); i += 2 {
		_, dst, err := net.ParseCIDR(pairs[i])
		if err != nil {
			return err
		}
		if err := netlink.RouteAdd(&netlink.Route{LinkIndex: l.Attrs().Index, Dst: dst, Src: net.ParseIP(pairs[i+1]), Scope: netlink.SCOPE_LINK}); err != nil {
			return fmt.Errorf("route %s: %w", pairs[i], err)
		}
	}
	return nil
}

func up(name string, cidrs ...string) error {
	l, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	for _, c := range cidrs {
		if c == "" {
			continue
		}
		a, err := netlink.ParseAddr(c)
		if err != nil {
			return err
		}
		a.Flags = 2 // IFA_F_NODAD: the address is known to be unique
		if err := netlink.AddrAdd(l, a); err != nil {
			return fmt.Errorf("%s on %s: %w", c, name, err)
		}
	}
	return netlink.LinkSetUp(l)
}

// connect joins a namespace to the node with a veth pair and adds routes in both directions.
func (n *Node) connect(to, link, here, there, here6, there6 string) {
	n.Helper()
	n.Within(n.Path, func() error {
		ns, err := netns.GetFromPath(to)
		if err != nil {
			return err
		}
		defer ns.Close()
		veth := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: link}, PeerName: "eth0", PeerNamespace: netlink.NsFd(ns)}
		if err := netlink.LinkAdd(veth); err != nil {
			return err
		}
		return up(link, here, here6)
	})
	n.Within(to, func() error {
		if err := up("eth0", there, there6); err != nil {
			return err
		}
		l, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		for _, gateway := range []string{here, here6} {
			if gateway == "" {
				continue
			}
			ip, _, err := net.ParseCIDR(gateway)
			if err != nil {
				return err
			}
			if err := netlink.RouteAdd(&netlink.Route{LinkIndex: l.Attrs().Index, Gw: ip, Flags: int(netlink.FLAG_ONLINK)}); err != nil {
				return fmt.Errorf("default route by %s: %w", gateway, err)
			}
		}
		return nil
	})
	n.Within(n.Path, func() error { return hostRoutes(link, there, there6) })
}

// hostRoutes adds a route over link for each single-IP prefix in addrs.
func hostRoutes(link string, addrs ...string) error {
	l, err := netlink.LinkByName(link)
	if err != nil {
		return err
	}
	for _, addr := range addrs {
		ip, err := netip.ParsePrefix(addr)
		if err != nil || !ip.IsSingleIP() {
			continue
		}
		dst := &net.IPNet{IP: ip.Addr().AsSlice(), Mask: net.CIDRMask(ip.Bits(), ip.Bits())}
		if err := netlink.RouteAdd(&netlink.Route{LinkIndex: l.Attrs().Index, Dst: dst, Scope: netlink.SCOPE_LINK}); err != nil {
			return fmt.Errorf("route to %s: %w", addr, err)
		}
	}
	return nil
}

// Within runs the callback in the network namespace at path, and fails the test on error.
func (n *Node) Within(path string, do func() error) {
	n.Helper()
	if err := Inside(path, do); err != nil {
		n.Fatal(err)
	}
}

// Serve answers each client, on TCP and UDP, with the server's name and the
// client's address.
func (n *Node) Serve(path, name, addr string) {
	n.Helper()
	resp := func(from net.Addr) string {
		host, _, _ := net.SplitHostPort(from.String())
		return name + " " + host
	}
	n.Within(path, func() error {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			return err
		}
		n.Cleanup(func() { l.Close() })
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				_, _ = io.WriteString(c, resp(c.RemoteAddr()))
				c.Close()
			}
		}()
		u, err := net.ListenPacket("udp", addr)
		if err != nil {
			return err
		}
		n.Cleanup(func() { u.Close() })
		go func() {
			buf := make([]byte, 64)
			for {
				_, from, err := u.ReadFrom(buf)
				if err != nil {
					return
				}
				_, _ = u.WriteTo([]byte(resp(from)), from)
			}
		}()
		return nil
	})
}

// Ask connects over TCP and returns the server's name and the client address that the server observed. It waits long
// enough for a busy host, so the connection must be accepted or refused. Use Try for one that may be dropped.
func Ask(from, addr string) (server, seen string, err error) {
	return ask(from, addr, time.Minute)
}

// Try is like Ask, but returns only the error. Unless the caller expects a connection, it waits only briefly: a busy
// host cannot make a dropped connection succeed.
func Try(from, addr string, expectConnection bool) error {
	timeout := 500 * time.Millisecond
	if expectConnection {
		timeout = time.Minute
	}
	_, _, err := ask(from, addr, timeout)
	return err
}

func ask(from, addr string, timeout time.Duration) (server, seen string, err error) {
	err = Inside(from, func() error {
		c, err := net.DialTimeout("tcp", addr, timeout)
		if err != nil {
			return err
		}
		defer c.Close()
		data, err := io.ReadAll(c)
		if err != nil {
			return err
		}
		_, err = fmt.Sscan(string(data), &server, &seen)
		return err
	})
	return server, seen, err
}
