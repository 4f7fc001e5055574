// Package porttest reserves ports, and other numbers, for tests. A port that the kernel has chosen for ":0" is not safe to
// close and bind again: in between, any listener or outgoing connection can get it.
package porttest

import (
	"fmt"
	"net"
	"syscall"
	"testing"
)

// Linux's default ephemeral range ends at 60999.
const (
	firstPort = 61000
	lastPort  = 65535
)

// Reserve returns the lowest number from first to last that is usable, and that no process has reserved for the same
// purpose. The reservation is an abstract socket, so it ends when this process exits.
func Reserve(purpose string, first, last int, usable func(int) bool) (int, error) {
	for n := first; n <= last; n++ {
		socket, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
		if err != nil {
			return 0, err
		}
		err = syscall.Bind(socket, &syscall.SockaddrUnix{Name: fmt.Sprintf("@proa-test-%s-%d", purpose, n)})
		if err == nil && usable(n) {
			return n, nil
		}
		_ = syscall.Close(socket)
	}
	return 0, fmt.Errorf("no %s from %d to %d is free", purpose, first, last)
}

// FreePort reserves a TCP port. It lies above the ephemeral range, so nothing takes it while it is closed.
func FreePort() (int, error) { return Reserve("port", firstPort, lastPort, PortIsFree) }

// FreePorts calls FreePort n times.
func FreePorts(n int) ([]int, error) {
	ports := make([]int, n)
	for i := range ports {
		var err error
		if ports[i], err = FreePort(); err != nil {
			return nil, err
		}
	}
	return ports, nil
}

// PortIsFree reports whether nothing listens at a TCP port of the loopback address.
func PortIsFree(port int) bool {
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	return err == nil && listener.Close() == nil
}

// Port is like FreePort, but fails the test on an error.
func Port(t testing.TB) int {
	t.Helper()
	port, err := FreePort()
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// Listen listens at a reserved port of the loopback address. The caller closes the listener, and may then bind the port
// again or rely on connections being refused.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	var listener net.Listener
	_, err := Reserve("port", firstPort, lastPort, func(port int) bool {
		var err error
		listener, err = net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		return err == nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return listener
}
