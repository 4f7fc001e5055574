package netdump

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
)

// Listener is a listening TCP socket, or an unconnected UDP socket.
type Listener struct {
	Protocol v1.Protocol
	At       netip.AddrPort
	Inode    uint32
	// DualStack is set for a socket at the unspecified IPv6 address that also accepts IPv4.
	DualStack bool
}

// Listeners returns the listeners of the current network namespace, except those on loopback.
func Listeners() ([]Listener, error) {
	all, err := AllListeners()
	return slices.DeleteFunc(all, func(l Listener) bool { return l.At.Addr().IsLoopback() }), err
}

// AllListeners is like Listeners, but includes those on loopback.
func AllListeners() (all []Listener, err error) {
	for _, kind := range []struct {
		protocol      v1.Protocol
		number, state uint8
	}{{v1.ProtocolTCP, unix.IPPROTO_TCP, unix.BPF_TCP_LISTEN}, {v1.ProtocolUDP, unix.IPPROTO_UDP, unix.BPF_TCP_CLOSE}} {
		for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
			messages, err := Consistent(func() ([][]byte, error) { return dumpSockets(family, kind.number, kind.state) })
			if err != nil {
				return all, fmt.Errorf("list %s sockets: %w", kind.protocol, err)
			}
			for _, m := range messages {
				if l, ok := parseSocket(m, kind.protocol); ok {
					all = append(all, l)
				}
			}
		}
	}
	return all, nil
}

// These are from sock_diag(7) and linux/inet_diag.h. Package netlink cannot select a state, and drops IPV6_V6ONLY.
const (
	requestSize, messageSize = 56, 72 // of inet_diag_req_v2 and inet_diag_msg
	portOffset               = 4
	addressOffset            = 8
	inodeOffset              = 68
	attributeV6Only          = 11
)

func dumpSockets(family, protocol, state uint8) ([][]byte, error) {
	body := make([]byte, requestSize)
	body[0], body[1] = family, protocol
	binary.NativeEndian.PutUint32(body[4:], 1<<state)

	request := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
	request.AddRawData(body)
	return request.Execute(unix.NETLINK_INET_DIAG, nl.SOCK_DIAG_BY_FAMILY)
}

func parseSocket(m []byte, protocol v1.Protocol) (Listener, bool) {
	if len(m) < messageSize {
		return Listener{}, false
	}
	addr := netip.AddrFrom4([4]byte(m[addressOffset:]))
	if m[0] == unix.AF_INET6 {
		addr = netip.AddrFrom16([16]byte(m[addressOffset:])).Unmap()
	}
	at := netip.AddrPortFrom(addr, binary.BigEndian.Uint16(m[portOffset:]))
	l := Listener{protocol, at, binary.NativeEndian.Uint32(m[inodeOffset:]), addr == netip.IPv6Unspecified()}

	attributes, _ := nl.ParseRouteAttr(m[messageSize:]) // without them, assume the default of IPV6_V6ONLY
	for _, a := range attributes {
		if a.Attr.Type == attributeV6Only && len(a.Value) > 0 && a.Value[0] != 0 {
			l.DualStack = false
		}
	}
	return l, true
}
