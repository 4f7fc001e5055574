package enclave

import "golang.org/x/sys/unix"

// HostSocket creates an unbound socket in the host's network namespace. Netlink sockets use NETLINK_SOCK_DIAG.
func (e *Enclave) HostSocket(domain, typ int) (fd int, err error) {
	protocol := 0
	if domain == unix.AF_NETLINK {
		protocol = unix.NETLINK_SOCK_DIAG
	}
	err = e.enter(func() (err error) {
		fd, err = unix.Socket(domain, typ|unix.SOCK_CLOEXEC, protocol)
		return err
	}, outermostNS)
	return fd, err
}

// OnHost calls f on a thread in the network namespace of HostSocket.
func (e *Enclave) OnHost(f func() error) error { return e.enter(f, outermostNS) }
