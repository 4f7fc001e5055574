package conntrack

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"

	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/sys/rawtcp"
)

// resetMark is the whole conntrack mark of a connection that is being reset. A single bit could be another program's.
const resetMark = 0x00a70a00

// ResetRule returns the rule that End needs in the forward and output hooks.
func ResetRule() nft.Rule {
	mark := nft.Field{Text: "ct mark", Load: func(r uint32) expr.Any { return &expr.Ct{Key: expr.CtKeyMARK, Register: r} }}
	value := binaryutil.NativeEndian.PutUint32(resetMark)
	return nft.Rule{mark.InRange(value, value, false), nft.FromClient(), nft.Protocol.Is(unix.IPPROTO_TCP), nft.ResetTCP()}
}

// End ends the matching TCP and UDP flows for their clients, without the help of their servers.
//
// A UDP flow or an unanswered SYN only loses its entry, so that its next packet is translated anew. Any other connection
// gets a RST. That must have the exact sequence number, which conntrack does not reveal. So End marks the connection, and
// sends the client a SYN-ACK in the server's name. The client responds with an ACK (RFC 5961), which ResetRule rejects.
func End(ipv6 bool, matches func(Flow) bool) error {
	open := map[Flow]*netlink.ConntrackFlow{}
	err := deleteIf(ipv6, func(f Flow, entry *netlink.ConntrackFlow) bool {
		if !matches(f) {
			return false
		}
		tcp, _ := entry.ProtoInfo.(*netlink.ProtoInfoTCP)
		switch {
		case !f.TCP, !f.Open && f.IsTranslated():
			return true
		case tcp == nil || tcp.State != nl.TCP_CONNTRACK_TIME_WAIT && tcp.State != nl.TCP_CONNTRACK_CLOSE:
			open[f] = entry
		}
		return false
	})

	for f, entry := range open {
		entry.Mark = resetMark
		entry.ProtoInfo = nil // the kernel's state may be newer
		failed := netlink.ConntrackUpdate(netlink.ConntrackTable, familyOf(ipv6), entry)
		if failed == nil {
			client := netip.AddrPortFrom(addrOf(entry.Reverse.DstIP), entry.Reverse.DstPort)
			failed = rawtcp.Send(rawtcp.Segment{From: f.Answer, To: client, Flags: rawtcp.SYN | rawtcp.ACK})
		}
		if failed != nil && !errors.Is(failed, fs.ErrNotExist) && err == nil {
			err = fmt.Errorf("reset the connection from %s to %s: %w", f.From, f.Answer, failed)
		}
	}
	return err
}

// CountByEndpoint returns how many translated flows of both IP families lead to each address.
func CountByEndpoint() (map[netip.Addr]int, error) {
	entries, err := netlink.ConntrackTableList(netlink.ConntrackTable, unix.AF_UNSPEC)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // most of them are enough
		return nil, err
	}

	counts := map[netip.Addr]int{}
	for _, entry := range entries {
		if !entry.Reverse.SrcIP.Equal(entry.Forward.DstIP) {
			counts[addrOf(entry.Reverse.SrcIP)]++
		}
	}
	return counts, nil
}
