package standby

import (
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/pace"
)

// receiveBuffer, in bytes, holds the queries that arrive while the standby starts: about 5,000 of them.
const receiveBuffer = 2 << 20

// Sockets is the set of sockets that pass from one process to the next. It is safe for concurrent use.
//
// It holds plain descriptors, because an os.File would be polled, and may put the shared socket into blocking mode.
type Sockets struct {
	layout  layout.Layout
	log     *slog.Logger
	changed chan struct{} // capacity 1
	retired atomic.Bool

	mu       sync.Mutex
	pairs    map[netip.AddrPort]pair
	handover int // the listener at R/dns.sock, or -1
}

// pair is a UDP socket and a TCP listener at the same address and port.
type pair struct{ udp, tcp int }

func newSockets(l layout.Layout, log *slog.Logger) *Sockets {
	return &Sockets{layout: l, log: log, changed: make(chan struct{}, 1), pairs: map[netip.AddrPort]pair{}, handover: -1}
}

// Listen returns the UDP socket and the TCP listener at an address, and binds them unless they are in the set. Port 0
// selects a free one. The caller closes the results; the sockets stay in the set until Release.
func (s *Sockets) Listen(at netip.AddrPort) (*net.UDPConn, net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, held := s.pairs[at]
	if !held {
		var err error
		if p, err = bind(at); err != nil {
			return nil, nil, err
		}
		s.pairs[addressOf(p.udp)] = p
		s.notify()
	}

	udp, err := convert(p.udp, net.FilePacketConn)
	if err != nil {
		return nil, nil, err
	}
	tcp, err := convert(p.tcp, net.FileListener)
	if err != nil {
		return nil, nil, errors.Join(err, udp.Close())
	}
	return udp.(*net.UDPConn), tcp, nil
}

// Addrs returns the addresses of the sockets in the set, sorted.
func (s *Sockets) Addrs() []netip.AddrPort {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Keys(s.pairs), netip.AddrPort.Compare)
}

// Release removes the sockets at an address from the set.
func (s *Sockets) Release(at netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p, held := s.pairs[at]; held {
		closeAll(p.udp, p.tcp)
		delete(s.pairs, at)
		s.notify()
	}
}

// Close closes this process's copies of the sockets. A standby that has not been dismissed keeps serving.
func (s *Sockets) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	closeAll(s.descriptors()...)
	clear(s.pairs)
	s.handover = -1
}

func (s *Sockets) notify() { pace.Wake(s.changed) }

// descriptors returns the handover listener, followed by the UDP and the TCP socket of each pair. The caller holds mu.
func (s *Sockets) descriptors() []int {
	fds := []int{s.handover}
	for _, p := range s.pairs {
		fds = append(fds, p.udp, p.tcp)
	}
	return fds
}

// adopt fills an empty set from the result of another process's descriptors method.
func (s *Sockets) adopt(fds []int) {
	s.handover = fds[0]
	for rest := fds[1:]; len(rest) >= 2; rest = rest[2:] {
		s.pairs[addressOf(rest[0])] = pair{udp: rest[0], tcp: rest[1]}
	}
}

func bind(at netip.AddrPort) (p pair, err error) {
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	if err != nil {
		return p, err
	}
	defer udp.Close()
	tcp, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(udp.LocalAddr().(*net.UDPAddr).AddrPort()))
	if err != nil {
		return p, err
	}
	defer tcp.Close()

	if p.udp, err = descriptorOf(udp); err != nil {
		return p, err
	}
	if p.tcp, err = descriptorOf(tcp); err != nil {
		closeAll(p.udp)
		return p, err
	}

	// A user namespace gets only as much of the buffer as the host allows.
	if unix.SetsockoptInt(p.udp, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveBuffer) != nil {
		_ = unix.SetsockoptInt(p.udp, unix.SOL_SOCKET, unix.SO_RCVBUF, receiveBuffer)
	}
	return p, nil
}

// descriptorOf returns a copy of a socket's descriptor.
func descriptorOf(socket syscall.Conn) (fd int, err error) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return -1, err
	}
	if failed := raw.Control(func(own uintptr) { fd, err = duplicate(int(own)) }); failed != nil {
		return -1, failed
	}
	return fd, os.NewSyscallError("dup", err)
}

// addressOf returns the local address of an IP socket, and the zero value for any other descriptor.
func addressOf(fd int) netip.AddrPort {
	switch name, _ := unix.Getsockname(fd); a := name.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr), uint16(a.Port))
	}
	return netip.AddrPort{}
}

func duplicate(fd int) (int, error) { return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0) }

// fileOf returns a copy of a descriptor.
func fileOf(fd int) (*os.File, error) {
	copied, err := duplicate(fd)
	if err != nil {
		return nil, os.NewSyscallError("dup", err)
	}
	return os.NewFile(uintptr(copied), "socket"), nil
}

// convert applies a function such as net.FileListener to a descriptor, which stays open.
func convert[T any](fd int, from func(*os.File) (T, error)) (result T, err error) {
	file, err := fileOf(fd)
	if err != nil {
		return result, err
	}
	defer file.Close()
	return from(file)
}

func closeAll(fds ...int) {
	for _, fd := range fds {
		_ = unix.Close(fd) // fails only for -1
	}
}
