// Package relay forwards connections and UDP datagrams in user space, for cases that NAT rules or links cannot handle.
package relay

import (
	"context"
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
	maxDatagram = 1 << 16
)

// Relay forwards TCP or UDP traffic to one target.
type Relay struct {
	Target func() string // returns the address for a new connection or session
	Dialer net.Dialer
	Flows  chan struct{} // semaphore for TCP connections and UDP sessions; new clients are rejected when it is full
	Idle   time.Duration // idle timeout of a UDP session
}

// ServeTCP relays connections until the listener is closed. Canceling ctx closes the listener and all connections.
func (r Relay) ServeTCP(ctx context.Context, listener net.Listener) {
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	for client := range Connections(listener) {
		if r.admit() {
			go r.relayTCP(ctx, client.(*net.TCPConn))
		} else {
			reset(client.(*net.TCPConn))
		}
	}
}

func (r Relay) relayTCP(ctx context.Context, client *net.TCPConn) {
	defer r.release()
	r.Dialer.Timeout = dialTimeout
	conn, err := r.Dialer.DialContext(ctx, "tcp", r.Target())
	if err != nil {
		reset(client)
		return
	}
	server := conn.(*net.TCPConn)
	defer context.AfterFunc(ctx, func() { client.Close(); server.Close() })()
	var directions sync.WaitGroup
	directions.Go(func() { pipe(server, client) })
	pipe(client, server)
	directions.Wait()
	client.Close()
	server.Close()
}

// pipe copies one direction of a connection. It propagates EOF as a half-close, and an error as a TCP reset.
func pipe(to, from *net.TCPConn) {
	if _, err := io.Copy(to, from); err != nil {
		reset(to)
		reset(from)
		return
	}
	_ = to.CloseWrite() // on failure, the copy in the other direction detects the broken connection
}

func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	conn.Close()
}

// ServeUDP relays datagrams until the local socket is closed or ctx is canceled. Each client gets a dedicated upstream
// socket, so that responses can be routed back to it.
func (r Relay) ServeUDP(ctx context.Context, local *net.UDPConn) {
	defer context.AfterFunc(ctx, func() { local.Close() })()
	var sessions sync.Map // maps a client address to its upstream *net.UDPConn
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
			_ = server.SetReadDeadline(time.Now().Add(r.Idle))
			_, _ = server.Write(buffer[:n]) // errors are ignored, because UDP delivery is best-effort
		}
	}
}

// session returns the client's upstream socket, creating it if needed. It returns nil if the flow limit is
// reached or dialing fails.
func (r Relay) session(local *net.UDPConn, client netip.AddrPort, sessions *sync.Map) *net.UDPConn {
	if known, ok := sessions.Load(client); ok {
		return known.(*net.UDPConn)
	}
	if !r.admit() {
		return nil
	}
	conn, err := r.Dialer.Dial("udp", r.Target())
	if err != nil {
		r.release()
		return nil
	}
	server := conn.(*net.UDPConn)
	sessions.Store(client, server)
	go func() {
		defer r.release()
		defer server.Close()
		defer sessions.Delete(client)
		r.relayResponses(local, server, client)
	}()
	return server
}

// relayResponses forwards the target's datagrams to the client until the session times out, the target rejects the traffic,
// or the listener is closed.
func (r Relay) relayResponses(local, server *net.UDPConn, client netip.AddrPort) {
	for awaitDatagram(server) == nil && relayDatagram(local, server, client) == nil {
		_ = server.SetReadDeadline(time.Now().Add(r.Idle))
	}
}

// awaitDatagram waits until a datagram can be read. Unlike Read, it needs no buffer, which saves memory for idle sessions.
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

// admit tries to acquire a slot in Flows. If it returns true, the caller must later call release.
func (r Relay) admit() bool {
	select {
	case r.Flows <- struct{}{}:
		return true
	default:
		return false
	}
}

func (r Relay) release() { <-r.Flows }
