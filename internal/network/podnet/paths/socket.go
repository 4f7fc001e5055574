package paths

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/sys/rawtcp"
)

// The layout of a UDP header.
const destinationAt, lengthAt, checksumAt, udpHeader = 2, 4, 6, 8

// socket sends and receives messages at the VXLAN port in one IP family. It is a raw socket, because the kernel's VXLAN
// driver has bound that port.
type socket struct{ *net.IPConn }

func listen(ipv4 bool, network uint32) (*socket, error) {
	// A filter sees the IP header only in IPv4. X is the offset of the UDP header.
	family, findUDP := "ip6:17", bpf.Instruction(bpf.LoadConstant{Dst: bpf.RegX})
	if ipv4 {
		family, findUDP = "ip4:17", bpf.LoadMemShift{}
	}
	program, err := bpf.Assemble([]bpf.Instruction{
		findUDP,
		bpf.LoadIndirect{Off: destinationAt, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: nft.VXLANPort, SkipTrue: 3},
		bpf.LoadIndirect{Off: udpHeader + networkAt, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: network << 8, SkipTrue: 1},
		bpf.RetConstant{Val: 1 << 16},
		bpf.RetConstant{Val: 0},
	})
	if err != nil {
		return nil, err
	}

	conn, err := net.ListenIP(family, nil)
	if err != nil {
		return nil, err
	}
	if err := configure(conn, ipv4, program); err != nil {
		return nil, errors.Join(fmt.Errorf("configure a raw socket: %w", err), conn.Close())
	}
	return &socket{conn}, nil
}

func configure(conn *net.IPConn, ipv4 bool, program []bpf.RawInstruction) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = rawtcp.Filter(int(fd), program)
		if failed == nil && !ipv4 { // the checksum is optional only in IPv4
			failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_CHECKSUM, checksumAt)
		}
	})
	return errors.Join(err, failed)
}

// send ignores errors: an address without a route is one that does not respond.
func (s *socket) send(data []byte, to netip.AddrPort) {
	packet := make([]byte, udpHeader, udpHeader+len(data))
	binary.BigEndian.PutUint16(packet, nft.VXLANPort)
	binary.BigEndian.PutUint16(packet[destinationAt:], to.Port())
	binary.BigEndian.PutUint16(packet[lengthAt:], uint16(udpHeader+len(data)))
	_, _ = s.WriteToIP(append(packet, data...), &net.IPAddr{IP: to.Addr().AsSlice()})
}

// receive calls handle for each datagram until the socket is closed.
func (s *socket) receive(handle func(data []byte, from netip.AddrPort)) {
	const maxIPHeader = 60
	buffer := make([]byte, maxIPHeader+udpHeader+maxMessage)
	for {
		n, source, err := s.ReadFromIP(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || n < udpHeader {
			continue
		}
		addr, _ := netip.AddrFromSlice(source.IP)
		handle(buffer[udpHeader:n], netip.AddrPortFrom(addr.Unmap(), binary.BigEndian.Uint16(buffer)))
	}
}
