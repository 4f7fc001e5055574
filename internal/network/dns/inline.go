package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"time"

	"github.com/miekg/dns"
)

// errMustWait is the result of a query with noWait that reaches a forward plugin, or finds maxLookups in progress.
var errMustWait = errors.New("the answer is not available at once")

const (
	// slowAnswer is how long an answer may hold up the queries behind it, as that for a large headless Service does.
	slowAnswer = time.Millisecond
	// pausePackets is how many packets the library gets after a slow answer. It answers them concurrently.
	pausePackets = 16
)

// inlineConn answers UDP queries on the goroutine that reads them. The library starts a goroutine for each query, and
// waking a thread for it costs more than most answers. The library still gets every packet that is invalid or has to
// wait, and those that follow a slow answer.
type inlineConn struct {
	*net.UDPConn
	// respond returns nil if the library must handle the query.
	respond func(peer, *dns.Msg) *dns.Msg
	paused  int // packets that are still to go to the library
	packed  [udpSize]byte
}

var _ net.PacketConn = (*inlineConn)(nil)

func (s *Server) newInlineConn(ctx context.Context, conn *net.UDPConn) *inlineConn {
	return &inlineConn{UDPConn: conn, respond: func(from peer, q *dns.Msg) *dns.Msg { return s.respond(ctx, from, q, true) }}
}

// ReadFrom returns the next packet that it does not answer itself. It must not be called concurrently.
func (c *inlineConn) ReadFrom(packet []byte) (int, net.Addr, error) {
	for {
		n, from, err := c.UDPConn.ReadFrom(packet)
		if err != nil {
			return n, from, err
		}
		if c.paused > 0 {
			c.paused--
			return n, from, nil
		}

		began := time.Now()
		response := c.responseTo(packet[:n], from)
		if time.Since(began) > slowAnswer {
			c.paused = pausePackets
		}
		if response == nil {
			return n, from, nil
		}
		_, _ = c.WriteTo(response, from) // the client retries
	}
}

// responseTo returns the response to a packet, which is valid until the next call, or nil.
func (c *inlineConn) responseTo(packet []byte, from net.Addr) []byte {
	var q dns.Msg
	if q.Unpack(packet) != nil || dns.DefaultMsgAcceptFunc(headerOf(packet)) != dns.MsgAccept {
		return nil
	}
	answer := c.respond(udpPeer{c.UDPConn, from}, &q)
	if answer == nil {
		return nil
	}
	response, _ := answer.PackBuffer(c.packed[:]) // serve logs the error
	return response
}

// headerOf returns the header of a valid message.
func headerOf(packet []byte) dns.Header {
	field := func(i int) uint16 { return binary.BigEndian.Uint16(packet[2*i:]) }
	return dns.Header{Id: field(0), Bits: field(1), Qdcount: field(2), Ancount: field(3), Nscount: field(4), Arcount: field(5)}
}

type udpPeer struct {
	*net.UDPConn
	remote net.Addr
}

func (p udpPeer) RemoteAddr() net.Addr { return p.remote }
