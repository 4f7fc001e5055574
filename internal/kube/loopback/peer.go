package loopback

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"
)

// These types mirror the sock_diag(7) structures. A netlink library would open its own socket, but this package may
// have to use a socket created by another process (see SocketFunc).
type (
	socketID struct {
		SourcePort, DestinationPort [2]byte // big-endian
		Source, Destination         [16]byte
		Interface                   uint32
		Cookie                      uint64
	}
	diagRequest struct {
		Header           unix.NlMsghdr
		Family, Protocol uint8
		_                uint16
		States           uint32
		ID               socketID
	}
	diagResponse struct {
		Header        unix.NlMsghdr
		Family, State uint8
		_             uint16
		ID            socketID
		_             [3]uint32
		UID, Inode    uint32
	}
)

const noCookie = ^uint64(0)

var errNoPeer = errors.New("no local socket found for the connection (is the tcp_diag kernel module available?)")

// peer is the client's end of a connection.
type peer struct {
	uid   int
	inode uint32
}

// PeerUID returns the user who owns the client's end of a local TCP connection.
func PeerUID(c net.Conn) (int, error) {
	client, err := findPeer(Socket, c.RemoteAddr().(*net.TCPAddr).AddrPort(), c.LocalAddr().(*net.TCPAddr).AddrPort())
	return client.uid, err
}

// findPeer uses sock_diag to look up the client's socket of a local TCP connection.
func findPeer(socket SocketFunc, client, server netip.AddrPort) (peer, error) {
	fd, err := socket(unix.AF_NETLINK, unix.SOCK_RAW)
	if err != nil {
		return peer{}, fmt.Errorf("open a sock_diag socket: %w", err)
	}
	defer unix.Close(fd)
	request, err := binary.Append(nil, binary.NativeEndian, newDiagRequest(client, server))
	if err != nil {
		return peer{}, err
	}
	if _, err := unix.Write(fd, request); err != nil {
		return peer{}, err
	}
	var r diagResponse
	buf := make([]byte, binary.Size(r))
	n, _, err := unix.Recvfrom(fd, buf, unix.MSG_DONTWAIT) // the kernel queues the response before Write returns
	if err != nil {
		return peer{}, err
	}
	_, err = binary.Decode(buf[:n], binary.NativeEndian, &r)
	// Accept only an established socket that has an inode. If the connection is not found, the kernel may return a
	// listening socket instead. A closed socket has no inode and is reported with UID 0, so it would be mistaken for
	// root's.
	if err != nil || r.Header.Type != unix.SOCK_DIAG_BY_FAMILY || r.State != unix.BPF_TCP_ESTABLISHED || r.Inode == 0 {
		return peer{}, errNoPeer
	}
	return peer{int(r.UID), r.Inode}, nil
}

func newDiagRequest(client, server netip.AddrPort) diagRequest {
	r := diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, ID: socketID{Cookie: noCookie}}
	r.Header = unix.NlMsghdr{Len: uint32(binary.Size(r)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	if client.Addr().Unmap().Is4() {
		r.Family = unix.AF_INET
	}
	binary.BigEndian.PutUint16(r.ID.SourcePort[:], client.Port())
	binary.BigEndian.PutUint16(r.ID.DestinationPort[:], server.Port())
	copy(r.ID.Source[:], client.Addr().Unmap().AsSlice())
	copy(r.ID.Destination[:], server.Addr().Unmap().AsSlice())
	return r
}
