// Package localport binds localhost ports, using sockets that may belong to another network namespace.
package localport

import (
	"errors"
	"fmt"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// Bind binds a port on both 127.0.0.1 and ::1, so that "localhost" reaches the same server over IPv4 and IPv6. Both
// binds must succeed, unless the host has no IPv6. Bind passes each socket to the callback and then closes it, so the
// callback must duplicate the descriptor, as net.FileListener does.
func Bind(socket func(domain, typ int) (int, error), typ int, port uint16, use func(*os.File) error) error {
	v4, err := BindAddr(socket, typ, netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port))
	if err != nil {
		return fmt.Errorf("listen on 127.0.0.1:%d: %w", port, err)
	}
	defer v4.Close()
	v6, err := BindAddr(socket, typ, netip.AddrPortFrom(netip.IPv6Loopback(), port))
	if errors.Is(err, unix.EADDRNOTAVAIL) || errors.Is(err, unix.EAFNOSUPPORT) {
		return use(v4)
	}
	if err != nil {
		return fmt.Errorf("listen on [::1]:%d: %w", port, err)
	}
	defer v6.Close()
	return errors.Join(use(v4), use(v6))
}

// BindAddr returns a socket that is bound to an address, and listens if it is a stream socket.
func BindAddr(socket func(domain, typ int) (int, error), typ int, at netip.AddrPort) (*os.File, error) {
	domain, address := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: at.Addr().As16(), Port: int(at.Port())})
	if at.Addr().Is4() {
		domain, address = unix.AF_INET, &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
	}
	fd, err := socket(domain, typ)
	if err != nil {
		return nil, err
	}
	if typ == unix.SOCK_STREAM { // TCP only: for UDP, SO_REUSEADDR would allow binding a port that is in use
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	}
	if err == nil && domain == unix.AF_INET6 { // leave 0.0.0.0 free for another socket
		err = unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1)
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
