package liveness

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/rawtcp"
)

const (
	// sourcePort is that of the echo service. No connection has it, whether it is the host's or masqueraded.
	sourcePort = 7
	// maxReplies bounds the work of one step during a flood.
	maxReplies = 1024
)

// socket sends probes and receives their replies. No goroutine waits for those: they stay in the kernel until the next
// step, so none can be late because this process was.
type socket struct {
	fd  int
	own netip.Addr
	// cookie is the acknowledgement number of all probes, which a RST returns as its sequence number. Conntrack would
	// call the reply to an earlier probe invalid if the number advanced.
	cookie uint32
}

func listen(own netip.Addr) (*socket, error) {
	fd, err := unix.Socket(rawtcp.Family(own), unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
	if err != nil {
		return nil, fmt.Errorf("open a raw socket: %w", err)
	}
	s := &socket{fd: fd, own: own, cookie: rand.Uint32() | 1}
	if err := s.configure(); err != nil {
		return nil, errors.Join(fmt.Errorf("receive at %s: %w", own, err), unix.Close(fd))
	}
	return s, nil
}

// configure limits the socket to the replies.
func (s *socket) configure() error {
	// A filter sees the IP header only in IPv4. X is the offset of the TCP header.
	findTCP := bpf.Instruction(bpf.LoadConstant{Dst: bpf.RegX})
	if s.own.Is4() {
		findTCP = bpf.LoadMemShift{}
	}
	program, err := bpf.Assemble([]bpf.Instruction{
		findTCP,
		bpf.LoadIndirect{Off: rawtcp.DestinationAt, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: sourcePort, SkipTrue: 3},
		bpf.LoadIndirect{Off: rawtcp.SequenceAt, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: s.cookie, SkipTrue: 1},
		bpf.RetConstant{Val: 1 << 16},
		bpf.RetConstant{Val: 0},
	})
	if err == nil {
		err = rawtcp.Filter(s.fd, program)
	}
	if err != nil {
		return err
	}
	return unix.Bind(s.fd, rawtcp.Sockaddr(s.own))
}

func (s *socket) close() { _ = unix.Close(s.fd) }

func (s *socket) send(peers []*peer) error {
	probes := make([]rawtcp.Segment, len(peers))
	for i, p := range peers {
		probes[i] = rawtcp.Segment{From: netip.AddrPortFrom(s.own, sourcePort), To: p.At, Flags: rawtcp.ACK, Ack: s.cookie}
	}
	return rawtcp.Send(probes...)
}

// receive returns the senders of the replies that have arrived.
func (s *socket) receive() (senders []netip.Addr) {
	var ignored [1]byte
	for range maxReplies {
		_, from, err := unix.Recvfrom(s.fd, ignored[:], 0)
		if errors.Is(err, unix.EAGAIN) {
			break
		}
		switch from := from.(type) {
		case *unix.SockaddrInet4:
			senders = append(senders, netip.AddrFrom4(from.Addr))
		case *unix.SockaddrInet6:
			senders = append(senders, netip.AddrFrom16(from.Addr))
		}
	}
	return senders
}
