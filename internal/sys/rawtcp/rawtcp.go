// Package rawtcp sends TCP segments that belong to no socket. It needs CAP_NET_RAW in the network namespace.
package rawtcp

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Flags of a segment (RFC 9293).
const (
	SYN = 0x02
	ACK = 0x10
)

// Offsets in a TCP header.
const (
	DestinationAt = 2
	SequenceAt    = 4

	ackAt, lengthAt, flagsAt, windowAt, checksumAt = 8, 12, 13, 14, 16
	headerSize                                     = 20
)

// Segment is a TCP segment without data. From need not be an address of this host.
type Segment struct {
	From, To netip.AddrPort
	Flags    uint8
	Ack      uint32
}

// Send sends segments of one IP family. It fails only if it can send none: a segment without a route counts as lost.
//
// Each call has its own socket. Packets that wait for the ARP reply of a dead host fill their socket's buffer, and would
// hold up those to other hosts.
func Send(segments ...Segment) error {
	if len(segments) == 0 {
		return nil
	}
	fd, err := unix.Socket(Family(segments[0].To.Addr()), unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if err != nil {
		return fmt.Errorf("open a raw socket: %w", err)
	}
	defer unix.Close(fd)

	for _, s := range segments {
		_ = unix.Sendto(fd, s.packet(), 0, Sockaddr(s.To.Addr()))
	}
	return nil
}

// Filter makes a socket receive only the packets that a program accepts.
func Filter(fd int, program []bpf.RawInstruction) error {
	filter := make([]unix.SockFilter, len(program))
	for i, in := range program {
		filter[i] = unix.SockFilter{Code: in.Op, Jt: in.Jt, Jf: in.Jf, K: in.K}
	}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
}

// Family returns AF_INET or AF_INET6.
func Family(a netip.Addr) int {
	if a.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// Sockaddr converts an address for a raw socket, which has no port.
func Sockaddr(a netip.Addr) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4()}
	}
	return &unix.SockaddrInet6{Addr: a.As16()}
}

// packet returns the segment with its IP header.
func (s Segment) packet() []byte {
	const hopLimit = 64
	addrs := slices.Concat(s.From.Addr().AsSlice(), s.To.Addr().AsSlice())

	tcp := make([]byte, headerSize)
	binary.BigEndian.PutUint16(tcp, s.From.Port())
	binary.BigEndian.PutUint16(tcp[DestinationAt:], s.To.Port())
	binary.BigEndian.PutUint32(tcp[ackAt:], s.Ack)
	tcp[lengthAt] = headerSize / 4 << 4
	tcp[flagsAt] = s.Flags
	binary.BigEndian.PutUint16(tcp[windowAt:], 1024)

	// The pseudo headers of both families have the same sum.
	pseudo := slices.Concat(addrs, []byte{0, unix.IPPROTO_TCP, 0, headerSize})
	binary.BigEndian.PutUint16(tcp[checksumAt:], checksum(slices.Concat(pseudo, tcp)))

	if s.To.Addr().Is4() { // the kernel fills in the length, the ID and the checksum; see raw(7)
		return slices.Concat([]byte{0x45, 0, 0, 0, 0, 0, 0, 0, hopLimit, unix.IPPROTO_TCP, 0, 0}, addrs, tcp)
	}
	return slices.Concat([]byte{0x60, 0, 0, 0, 0, headerSize, unix.IPPROTO_TCP, hopLimit}, addrs, tcp)
}

// checksum is that of RFC 1071, for an even number of bytes.
func checksum(data []byte) uint16 {
	var sum uint32
	for word := range slices.Chunk(data, 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}
