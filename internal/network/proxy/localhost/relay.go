package localhost

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

const (
	dialTimeout = 10 * time.Second
	// acceptBackoff is the pause after an error such as a lack of descriptors.
	acceptBackoff = 100 * time.Millisecond
	// udpIdle is how long a client keeps its source port without any datagram, as in the kernel's conntrack.
	udpIdle     = 30 * time.Second
	maxDatagram = 1 << 16
)

func (r *relay) serveTCP(listener net.Listener) {
	for {
		client, err := listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			time.Sleep(acceptBackoff)
		case !r.admit():
			reset(client.(*net.TCPConn))
		default:
			go r.relayTCP(client.(*net.TCPConn))
		}
	}
}

func (r *relay) relayTCP(client *net.TCPConn) {
	defer r.release()
	conn, err := net.DialTimeout("tcp", r.target.Load().String(), dialTimeout)
	if err != nil {
		reset(client)
		return
	}
	server := conn.(*net.TCPConn)
	var directions sync.WaitGroup
	directions.Go(func() { pipe(server, client) })
	pipe(client, server)
	directions.Wait()
	client.Close()
	server.Close()
}

// pipe copies one direction of a connection. It passes on a half-close, and a failure as a reset.
func pipe(to, from *net.TCPConn) {
	if _, err := io.Copy(to, from); err != nil {
		reset(to)
		reset(from)
		return
	}
	_ = to.CloseWrite() // the other direction notices a broken connection
}

func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	conn.Close()
}

// serveUDP gives each client a socket of its own, by which responses find their way back.
func (r *relay) serveUDP(local *net.UDPConn) {
	var sessions sync.Map // by the client's address, a *net.UDPConn to the target
	buffer := make([]byte, maxDatagram)
	for {
		n, client, err := local.ReadFromUDPAddrPort(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue
		}
		if server := r.session(local, client, &sessions); server != nil {
			_ = server.SetReadDeadline(time.Now().Add(udpIdle))
			_, _ = server.Write(buffer[:n]) // datagrams may be lost
		}
	}
}

// session returns the client's socket to the target, or nil if there is no room for one.
func (r *relay) session(local *net.UDPConn, client netip.AddrPort, sessions *sync.Map) *net.UDPConn {
	if known, ok := sessions.Load(client); ok {
		return known.(*net.UDPConn)
	}
	if !r.admit() {
		return nil
	}
	server, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(*r.target.Load()))
	if err != nil {
		r.release()
		return nil
	}
	sessions.Store(client, server)
	go func() {
		defer r.release()
		defer server.Close()
		defer sessions.Delete(client)
		relayResponses(local, server, client)
	}()
	return server
}

// relayResponses returns when the session is idle, the target rejects it, or the listener is closed.
func relayResponses(local, server *net.UDPConn, client netip.AddrPort) {
	for awaitDatagram(server) == nil && relayDatagram(local, server, client) == nil {
		_ = server.SetReadDeadline(time.Now().Add(udpIdle))
	}
}

// awaitDatagram waits until a datagram can be read. Unlike Read it needs no buffer, so an idle session holds none.
func awaitDatagram(conn *net.UDPConn) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var peekErr error
	err = raw.Read(func(fd uintptr) bool {
		_, _, peekErr = syscall.Recvfrom(int(fd), nil, syscall.MSG_PEEK)
		return !errors.Is(peekErr, syscall.EAGAIN)
	})
	return errors.Join(err, peekErr)
}

var datagramBuffers = sync.Pool{New: func() any { return new([maxDatagram]byte) }}

func relayDatagram(local, server *net.UDPConn, client netip.AddrPort) error {
	buffer := datagramBuffers.Get().(*[maxDatagram]byte)
	defer datagramBuffers.Put(buffer)
	n, err := server.Read(buffer[:])
	if err == nil {
		_, err = local.WriteToUDPAddrPort(buffer[:n], client)
	}
	return err
}
