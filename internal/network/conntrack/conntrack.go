// Package conntrack ends flows whose destination is gone.
//
// The kernel sends all packets of a flow to the destination that was chosen for the first packet, and the flow
// lasts as long as the client keeps sending. Unless its entry is deleted, the client keeps sending to a deleted pod, or
// never reaches an endpoint that was added later.
package conntrack

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/netdump"
)

// tries is the maximum number of attempts. A conntrack dump is incomplete, and fails, if flows change while it is read.
const tries = 5

// Flow describes the conntrack entry of a TCP or UDP flow. The To field is the destination before DNAT, and the Answer
// field is the source address of replies.
type Flow struct {
	TCP    bool
	Open   bool // true for a TCP connection that is past its first SYN
	From   netip.AddrPort
	To     netip.AddrPort
	ToNode bool // true if the destination (the To field) is an address of this host
	Answer netip.AddrPort
}

// IsTranslated reports whether DNAT has changed the flow's destination.
func (f Flow) IsTranslated() bool { return f.To != f.Answer }

// DeleteUDP deletes the matching IPv4 or IPv6 conntrack entries. The next packet of such a flow starts a new one.
func DeleteUDP(ipv6 bool, matches func(Flow) bool) error {
	return deleteIf(ipv6, func(f Flow, _ *netlink.ConntrackFlow) bool { return !f.TCP && matches(f) })
}

func familyOf(ipv6 bool) netlink.InetFamily {
	if ipv6 {
		return unix.AF_INET6
	}
	return unix.AF_INET
}

// deleteIf may call matches more than once for a flow.
func deleteIf(ipv6 bool, matches func(Flow, *netlink.ConntrackFlow) bool) error {
	family := familyOf(ipv6)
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
			return fmt.Errorf("delete conntrack entries: %w", err)
		}
		time.Sleep(time.Duration(try) * 10 * time.Millisecond)
	}
}

type filter struct {
	matches func(Flow, *netlink.ConntrackFlow) bool
	node    map[netip.Addr]bool
}

var _ netlink.CustomConntrackFilter = filter{}

// MatchConntrackFlow reports whether a flow is to be deleted.
func (f filter) MatchConntrackFlow(entry *netlink.ConntrackFlow) bool {
	protocol, to := entry.Forward.Protocol, addrOf(entry.Forward.DstIP)
	if protocol != unix.IPPROTO_UDP && protocol != unix.IPPROTO_TCP || !to.IsValid() {
		return false
	}
	tcp, _ := entry.ProtoInfo.(*netlink.ProtoInfoTCP)
	return f.matches(Flow{
		TCP:    protocol == unix.IPPROTO_TCP,
		Open:   protocol == unix.IPPROTO_TCP && (tcp == nil || tcp.State != nl.TCP_CONNTRACK_SYN_SENT),
		From:   netip.AddrPortFrom(addrOf(entry.Forward.SrcIP), entry.Forward.SrcPort),
		To:     netip.AddrPortFrom(to, entry.Forward.DstPort),
		ToNode: f.node[to],
		Answer: netip.AddrPortFrom(addrOf(entry.Reverse.SrcIP), entry.Reverse.SrcPort),
	}, entry)
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}
