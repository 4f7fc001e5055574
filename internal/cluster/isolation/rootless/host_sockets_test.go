package rootless

import (
	"errors"
	"net"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestBrokerCreatesOnlyInternetSockets(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go serveSockets(listener)

	fd, err := requestSocket(path, unix.AF_INET, unix.SOCK_DGRAM)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if protocol, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PROTOCOL); protocol != unix.IPPROTO_UDP {
		t.Errorf("the socket's protocol is %d, %v", protocol, err)
	}
	for _, kind := range [][2]int{{unix.AF_UNIX, unix.SOCK_STREAM}, {unix.AF_NETLINK, unix.SOCK_DGRAM}, {unix.AF_INET, unix.SOCK_RAW}} {
		if _, err := requestSocket(path, kind[0], kind[1]); !errors.Is(err, unix.EPERM) {
			t.Errorf("domain and type %v: %v", kind, err)
		}
	}
}
