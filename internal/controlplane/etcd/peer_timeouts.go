package etcd

import (
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// TCP backs off exponentially, so after a partition heals, a connection may stay silent for as long as the partition
// lasted. A member writes raft messages to connections that it has accepted, and falls back to new connections when
// such a write fails. The reading member does not notice: etcd's transport has a read timeout, but does not apply it.
const (
	// peerTimeout is how long a write may wait. Members write to an idle stream three times in this time.
	peerTimeout = 2 * time.Second
	// peerRetransmits is the limit on consecutive retransmissions, which take 0.6 s on a local network.
	peerRetransmits = 2
	// peerIdleTimeout closes the idle connections that peers keep for single messages, so that none are left when a
	// partition begins.
	peerIdleTimeout = 5 * time.Second
)

var errPeerSilent = errors.New("the other server acknowledges no packets")

// peerListener accepts connections whose writes fail soon after the peer stops responding.
type peerListener struct{ net.Listener }

func (l peerListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return peerConn{conn}, nil
}

type peerConn struct{ net.Conn }

func (c peerConn) Write(p []byte) (int, error) {
	if c.retransmits() >= peerRetransmits {
		return 0, errPeerSilent
	}
	if err := c.SetWriteDeadline(time.Now().Add(peerTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// retransmits returns how often the oldest unacknowledged packet has been retransmitted; 0 if that is unknown.
func (c peerConn) retransmits() (n uint8) {
	socket, ok := c.Conn.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { // fails for a closed connection, as the write will
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			n = info.Retransmits
		}
	})
	return n
}
