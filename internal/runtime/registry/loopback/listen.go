package loopback

import (
	"context"
	"errors"
	"net"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// SocketFunc creates a socket in the host's network and user namespaces. A netlink socket is for sock_diag(7).
type SocketFunc func(domain, typ int) (fd int, err error)

// Socket is the SocketFunc of a process that runs in the host's namespaces.
func Socket(domain, typ int) (fd int, err error) {
	protocol := 0
	if domain == unix.AF_NETLINK {
		protocol = unix.NETLINK_SOCK_DIAG
	}
	return unix.Socket(domain, typ|unix.SOCK_CLOEXEC, protocol)
}

// Listeners listen at one port of all loopback addresses.
type Listeners []net.Listener

// Close closes them all.
func (all Listeners) Close() {
	for _, l := range all {
		l.Close()
	}
}

// Listen takes the port in both IP families or in neither, so that no other server responds at "localhost". The host
// may lack IPv6.
func Listen(ctx context.Context, socket SocketFunc, port int) (Listeners, error) {
	v4, err := listen(ctx, socket, unix.AF_INET, "127.0.0.1", port)
	if err != nil {
		return nil, err
	}
	v6, err := listen(ctx, socket, unix.AF_INET6, "::1", v4.Addr().(*net.TCPAddr).Port)
	switch {
	case errors.Is(err, unix.EADDRNOTAVAIL), errors.Is(err, unix.EAFNOSUPPORT):
		return Listeners{v4}, nil
	case err != nil:
		v4.Close()
		return nil, err
	}
	return Listeners{v4, v6}, nil
}

func listen(ctx context.Context, socket SocketFunc, domain int, ip string, port int) (net.Listener, error) {
	fd, err := socket(domain, unix.SOCK_STREAM)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	if err := errors.Join(unix.SetNonblock(fd, true), unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)); err != nil {
		return nil, err
	}
	replace := func(_, _ string, c syscall.RawConn) (err error) {
		controlErr := c.Control(func(own uintptr) { err = unix.Dup3(fd, int(own), unix.O_CLOEXEC) })
		return errors.Join(controlErr, err)
	}
	return (&net.ListenConfig{Control: replace}).Listen(ctx, "tcp", net.JoinHostPort(ip, strconv.Itoa(port)))
}
