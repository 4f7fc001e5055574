package etcd

import (
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// TCP doubles its pause after each lost packet, so after a cut a connection may stay silent for as long again as the cut has lasted.
// A member writes raft's messages to connections that it has accepted. When such a write fails, it sends them by new connections.
// The reading member notices nothing: etcd's transport has a timeout for it, but does not apply it.
const (
	// peerTimeout is how long a write may wait. Members write to an idle stream three times in this time.
	peerTimeout = 2 * time.Second
	// peerRetransmits is how often in a row a packet may be lost, which takes 0.6 s in a local network.
	peerRetransmits = 2
	// peerIdleTimeout ends the connections that other members keep for single messages, so that they have none when a cut begins.
	peerIdleTimeout = 5 * time.Second
)

var errPeerSilent = errors.New("the other server acknowledges no packets")

// peerListener accepts connections whose writes fail soon after the peer has fallen silent.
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

// retransmits returns how often the oldest unacknowledged packet has been sent again; 0 if that is unknown.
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
