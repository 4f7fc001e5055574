package etcd

import (
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// These limits make etcd peer connections fail quickly during a network partition, so that they are reopened. Otherwise
// TCP's exponential backoff could stall them long after the partition heals. The limits are enforced on the side that
// accepts the connection and writes raft messages, because etcd applies no timeout on the reading side.
const (
	// peerTimeout is the write deadline. etcd sends three heartbeats per peerTimeout on an idle stream.
	peerTimeout = 2 * time.Second
	// peerRetransmits is the number of consecutive TCP retransmissions after which writes fail. On a local network, it
	// is reached after 0.6 s.
	peerRetransmits = 2
	// peerIdleTimeout closes idle keep-alive connections, so that peers do not reuse a dead connection after a partition.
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
	// Control fails only for a closed connection, which the caller's write then reports.
	_ = raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			n = info.Retransmits
		}
	})
	return n
}
