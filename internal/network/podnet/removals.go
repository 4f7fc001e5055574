package podnet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"syscall"

	"github.com/mdlayher/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// everyLink is a special link index that stands for all links. It is reported when a host-wide setting has changed or
// notifications were lost.
const everyLink = -1

// Constants for parsing rtnetlink messages. routeHeader is the size of struct rtmsg, and settingHeader is the size of
// struct netconfmsg. settingLink is the attribute type NETCONFA_IFINDEX.
const routeHeader, settingHeader, settingLink = 12, 4, 1

// removalGroups are the rtnetlink(7) multicast groups for addresses, routes, settings and routing rules.
var removalGroups = []uint32{
	unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE,
	unix.RTNLGRP_IPV4_NETCONF, unix.RTNLGRP_IPV6_NETCONF, unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE,
}

// watchRemovals sends the indexes of links that lose addresses or routes, whoever removed them, until ctx is canceled.
// Events between two reads of the channel are coalesced.
func watchRemovals(ctx context.Context) (<-chan map[int]bool, error) {
	conn, err := netlink.Dial(unix.NETLINK_ROUTE, nil)
	if err != nil {
		return nil, fmt.Errorf("watch addresses and routes: %w", err)
	}
	if err := subscribe(conn); err != nil {
		return nil, errors.Join(fmt.Errorf("watch addresses and routes: %w", err), conn.Close())
	}
	removed, reports := make(chan int), make(chan map[int]bool)
	go func() {
		defer close(removed)
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		receiveRemovals(ctx, conn, removed)
	}()
	go func() {
		defer close(reports)
		gather(removed, reports)
	}()
	return reports, nil
}

// subscribe joins removalGroups. A BPF socket filter drops notifications of new addresses, new routes and per-link
// settings in the kernel, because each pod start causes a dozen of them.
func subscribe(conn *netlink.Conn) error {
	// BPF loads values in network byte order, but netlink headers are in host byte order.
	swapped := func(kind uint16) uint32 {
		return uint32(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, kind)))
	}
	// Byte offsets of the netlink message type and of the link index, which is the first attribute of an RTM_NEWNETCONF
	// message.
	const kindAt, settingLinkAt = 4, unix.SizeofNlMsghdr + settingHeader + unix.SizeofRtAttr
	filter, err := bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: kindAt, Size: 2},
		bpf.JumpIf{Val: swapped(unix.RTM_DELRULE), SkipTrue: 5},
		bpf.JumpIf{Val: swapped(unix.RTM_DELADDR), SkipTrue: 4},
		bpf.JumpIf{Val: swapped(unix.RTM_DELROUTE), SkipTrue: 3},
		bpf.JumpIf{Val: swapped(unix.RTM_NEWNETCONF), SkipFalse: 3},
		bpf.LoadAbsolute{Off: settingLinkAt, Size: 4},
		bpf.JumpIf{Val: math.MaxUint32, SkipFalse: 1}, // drop unless the setting applies to all links (index -1)
		bpf.RetConstant{Val: math.MaxUint32},          // accept the whole message
		bpf.RetConstant{Val: 0},
	})
	if err != nil {
		return err
	}
	err = conn.SetBPF(filter)
	for _, group := range removalGroups {
		err = errors.Join(err, conn.JoinGroup(group))
	}
	return err
}

// removalsEnded returns an error stating that the kernel's notification stream closed. It returns nil if ctx was
// canceled, because the stream is then expected to close.
func removalsEnded(ctx context.Context) error {
	if ctx.Err() != nil {
		return nil
	}
	return errors.New("network: the kernel's address and route notification stream closed")
}

func receiveRemovals(ctx context.Context, conn *netlink.Conn, removed chan<- int) {
	for ctx.Err() == nil {
		messages, err := conn.Receive()
		if errors.Is(err, syscall.ENOBUFS) {
			removed <- everyLink
			continue
		}
		if err != nil {
			return // ctx was canceled, or the socket failed
		}
		for _, m := range messages {
			if link, ok := removedFrom(m); ok {
				removed <- link
			}
		}
	}
}

// gather batches the link indexes from the input channel into sets and sends each set, until the input is closed.
func gather(removed <-chan int, reports chan<- map[int]bool) {
	links := map[int]bool{}
	for {
		var report chan<- map[int]bool
		if len(links) > 0 {
			report = reports
		}
		select {
		case link, ok := <-removed:
			if !ok {
				return
			}
			links[link] = true
		case report <- links:
			links = map[int]bool{}
		}
	}
}

// removedFrom returns the index of the link that lost an address or a route, according to a netlink message.
func removedFrom(m netlink.Message) (link int, ok bool) {
	switch m.Header.Type {
	case unix.RTM_DELADDR:
		if len(m.Data) < unix.SizeofIfAddrmsg {
			return 0, false
		}
		return int(binary.NativeEndian.Uint32(m.Data[4:])), true
	case unix.RTM_DELROUTE:
		return attribute(m.Data, routeHeader, unix.RTA_OIF)
	case unix.RTM_DELRULE:
		return everyLink, true
	case unix.RTM_NEWNETCONF:
		return attribute(m.Data, settingHeader, settingLink)
	}
	return 0, false
}

// attribute returns the value of an integer netlink attribute that follows the message header.
func attribute(data []byte, header int, kind uint16) (value int, ok bool) {
	if len(data) < header {
		return 0, false
	}
	attributes, err := netlink.NewAttributeDecoder(data[header:])
	if err != nil {
		return 0, false
	}
	for attributes.Next() {
		if attributes.Type() == kind {
			return int(attributes.Int32()), true
		}
	}
	return 0, false
}
