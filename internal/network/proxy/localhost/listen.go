package localhost

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/sys/relay"
)

// udpIdle is the timeout of UDP sessions, as in the kernel's conntrack.
const udpIdle = 30 * time.Second

// listen serves the relay's local port on both loopback addresses or on neither, so that "localhost" leads to the same
// server in both IP families. The host may lack IPv6.
func (r *portRelay) listen(socket SocketFunc) error {
	for _, addr := range []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()} {
		at := netip.AddrPortFrom(addr, r.Local)
		err := r.listenAt(socket, at)
		if addr.Is6() && (errors.Is(err, unix.EADDRNOTAVAIL) || errors.Is(err, unix.EAFNOSUPPORT)) {
			continue
		}
		if err != nil {
			r.close()
			return fmt.Errorf("listen on %s: %w", at, err)
		}
	}
	return nil
}

func (r *portRelay) listenAt(socket SocketFunc, at netip.AddrPort) error {
	typ := unix.SOCK_STREAM
	if r.Protocol == v1.ProtocolUDP {
		typ = unix.SOCK_DGRAM
	}
	file, err := bind(socket, typ, at)
	if err != nil {
		return err
	}
	defer file.Close() // package net has a duplicate
	toService := relay.Relay{Target: func() string { return r.target.Load().String() }, Flows: r.flows, Idle: udpIdle}
	if typ == unix.SOCK_DGRAM {
		conn, err := net.FilePacketConn(file)
		if err != nil {
			return err
		}
		r.sockets = append(r.sockets, conn)
		go toService.ServeUDP(context.Background(), conn.(*net.UDPConn))
		return nil
	}
	listener, err := net.FileListener(file)
	if err != nil {
		return err
	}
	r.sockets = append(r.sockets, listener)
	go toService.ServeTCP(context.Background(), listener)
	return nil
}

// bind returns a socket that is bound to an address, and listens if it is a stream socket.
func bind(socket SocketFunc, typ int, at netip.AddrPort) (*os.File, error) {
	domain, address := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: at.Addr().As16(), Port: int(at.Port())})
	if at.Addr().Is4() {
		domain, address = unix.AF_INET, &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
	}
	fd, err := socket(domain, typ)
	if err != nil {
		return nil, err
	}
	if typ == unix.SOCK_STREAM { // for UDP, the option would share the port with its present owner
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	}
	if err == nil {
		err = unix.Bind(fd, address)
	}
	if err == nil && typ == unix.SOCK_STREAM {
		err = unix.Listen(fd, unix.SOMAXCONN)
	}
	if err != nil {
		unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), at.String()), nil
}
