// Package conntrack deletes stale UDP conntrack entries.
//
// The kernel sends all packets of a UDP flow to the destination that was chosen for the first packet, and the flow
// lasts as long as the client keeps sending. Unless its entry is deleted, the client keeps sending to a deleted pod, or
// never reaches an endpoint that was added later.
package conntrack

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/netdump"
)

// tries is the maximum number of attempts. A conntrack dump is incomplete, and fails, if flows change while it is read.
const tries = 5

// Flow describes a conntrack entry. The To field is the destination before DNAT, and the Answer field is the source
// address of replies.
type Flow struct {
	To     netip.AddrPort
	ToNode bool // true if the destination (the To field) is an address of this host
	Answer netip.AddrPort
}

// DeleteUDP deletes the matching IPv4 or IPv6 conntrack entries. The next packet of such a flow starts a new one.
func DeleteUDP(ipv6 bool, matches func(Flow) bool) error {
	family := netlink.InetFamily(unix.AF_INET)
	if ipv6 {
		family = unix.AF_INET6
	}
	addrs, err := netdump.Consistent(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, int(family)) })
	if err != nil {
		return fmt.Errorf("list the node's addresses: %w", err)
	}
	f := filter{matches: matches, node: map[netip.Addr]bool{}}
	for _, a := range addrs {
		f.node[addrOf(a.IP)] = true
	}
	for try := 1; ; try++ {
		_, err := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, family, f)
		if err == nil {
			return nil
		}
		if try == tries {
			return fmt.Errorf("delete UDP flows: %w", err)
		}
		time.Sleep(time.Duration(try) * 10 * time.Millisecond)
	}
}

type filter struct {
	matches func(Flow) bool
	node    map[netip.Addr]bool
}

var _ netlink.CustomConntrackFilter = filter{}

// MatchConntrackFlow reports whether a flow is to be deleted.
func (f filter) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	if flow.Forward.Protocol != unix.IPPROTO_UDP {
		return false
	}
	to := addrOf(flow.Forward.DstIP)
	return to.IsValid() && f.matches(Flow{
		To:     netip.AddrPortFrom(to, flow.Forward.DstPort),
		ToNode: f.node[to],
		Answer: netip.AddrPortFrom(addrOf(flow.Reverse.SrcIP), flow.Reverse.SrcPort),
	})
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}
