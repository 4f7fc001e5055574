package floating

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ethernet"
	"github.com/mdlayher/ndp"
	"github.com/mdlayher/packet"
)

const (
	// reportType is the EtherType of reports, the first of the two that IEEE 802 leaves to local use. Unlike a port, it
	// needs no opening in firewalls.
	reportType = 0x88b5
	// maxPending bounds the packets of each kind that one step handles.
	maxPending = 1024
)

// protocol is ARP or NDP.
type protocol interface {
	probe(netip.Addr) error
	announce(netip.Addr) error
	// read waits for a packet. The result is zero if that is not a response.
	read() (response, error)
	io.Closer
}

// neighbors exchanges packets with the other hosts on a link.
type neighbors struct {
	protocol
	broadcast *packet.Conn
	cluster   string
	address   netip.Addr
	// ownMACs are ignored, because Linux responds to ARP for all its addresses on each interface.
	ownMACs map[mac]bool
	readers sync.WaitGroup

	mu        sync.Mutex
	responses []response
	reports   []report
	err       error // why a reader has stopped
}

func openNeighbors(l link, cluster string, address netip.Addr) (*neighbors, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	n := &neighbors{cluster: cluster, address: address, ownMACs: map[mac]bool{}}
	for _, i := range interfaces {
		n.ownMACs[macOf(i.HardwareAddr)] = true
	}

	device, err := net.InterfaceByIndex(l.index)
	if err != nil {
		return nil, err
	}
	if address.Is4() {
		n.protocol, err = openARP(device, l)
	} else {
		n.protocol, err = openNDP(device, l)
	}
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", l.name, err)
	}
	if n.broadcast, err = packet.Listen(device, packet.Datagram, reportType, nil); err != nil {
		return nil, errors.Join(fmt.Errorf("listen on %s: %w", l.name, err), n.Close())
	}

	n.readers.Go(func() { n.repeat(n.readResponse) })
	n.readers.Go(func() { n.repeat(n.readReport) })
	return n, nil
}

func (n *neighbors) close() {
	_ = errors.Join(n.Close(), n.broadcast.Close()) // nothing is buffered
	n.readers.Wait()
}

func (n *neighbors) repeat(read func() error) {
	err := read()
	for err == nil {
		err = read()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.err = err
}

func (n *neighbors) readResponse() error {
	r, err := n.read()
	n.mu.Lock()
	defer n.mu.Unlock()
	if r.mac != (mac{}) && !n.ownMACs[r.mac] && len(n.responses) < maxPending {
		n.responses = append(n.responses, r)
	}
	return err
}

func (n *neighbors) readReport() error {
	var frame [1500]byte
	size, _, err := n.broadcast.ReadFrom(frame[:])
	if err != nil {
		return err
	}
	r, ok := parseReport(frame[:size])
	if !ok || r.Cluster != n.cluster || r.Address != n.address {
		return nil
	}
	if n.ownMACs[r.Heard] {
		r.Heard = mac{}
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.reports) < maxPending {
		n.reports = append(n.reports, r)
	}
	return nil
}

// parseReport ignores what follows the report, because short frames are padded.
func parseReport(frame []byte) (r report, ok bool) {
	err := json.NewDecoder(bytes.NewReader(frame)).Decode(&r)
	return r, err == nil && r.From.IsGlobalUnicast() && r.From.Is4() == r.Address.Is4() && r.MAC != mac{}
}

// received returns what has arrived since the last call. After an error, nothing more arrives.
func (n *neighbors) received() (responses []response, reports []report, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	responses, n.responses = n.responses, nil
	reports, n.reports = n.reports, nil
	return responses, reports, n.err
}

func (n *neighbors) send(r report) error {
	r.Cluster = n.cluster
	r.Address = n.address
	frame, err := json.Marshal(r)
	if err != nil {
		return err
	}
	_ = n.broadcast.SetWriteDeadline(time.Now().Add(tick)) // the write reports a closed socket too
	_, err = n.broadcast.WriteTo(frame, &packet.Addr{HardwareAddr: ethernet.Broadcast})
	return err
}

func macOf(addr net.HardwareAddr) (m mac) {
	if len(addr) == len(m) {
		m = mac(addr)
	}
	return m
}

func (m mac) String() string { return net.HardwareAddr(m[:]).String() }

type arpProtocol struct {
	*arp.Client
	link link
}

func openARP(device *net.Interface, l link) (protocol, error) {
	client, err := arp.Dial(device)
	return arpProtocol{client, l}, err
}

func (p arpProtocol) probe(addr netip.Addr) error    { return p.request(p.link.own.Addr(), addr) }
func (p arpProtocol) announce(addr netip.Addr) error { return p.request(addr, addr) } // RFC 5227, section 2.3

func (p arpProtocol) request(from, to netip.Addr) error {
	request, err := arp.NewPacket(arp.OperationRequest, p.link.mac[:], from, make(net.HardwareAddr, len(mac{})), to)
	if err != nil {
		return err
	}
	_ = p.SetWriteDeadline(time.Now().Add(tick)) // the write reports a closed socket too
	return p.WriteTo(request, ethernet.Broadcast)
}

func (p arpProtocol) read() (response, error) {
	message, _, err := p.Read()
	if _, failed := errors.AsType[*net.OpError](err); failed {
		return response{}, err
	}
	// Another host's probe does not show that it receives anything.
	if message == nil || (message.Operation != arp.OperationReply && message.SenderIP != message.TargetIP) {
		return response{}, nil
	}
	return response{message.SenderIP, macOf(message.SenderHardwareAddr)}, nil
}

type ndpProtocol struct {
	*ndp.Conn
	link link
}

func openNDP(device *net.Interface, l link) (protocol, error) {
	conn, _, err := ndp.Listen(device, ndp.Addr(l.own.Addr().String()))
	return ndpProtocol{conn, l}, err
}

func (p ndpProtocol) probe(addr netip.Addr) error {
	group, err := ndp.SolicitedNodeMulticast(addr)
	if err != nil {
		return err
	}
	return p.write(&ndp.NeighborSolicitation{TargetAddress: addr, Options: p.ownMAC(ndp.Source)}, group)
}

// announce follows RFC 4861, section 7.2.6. A server forwards packets, but the floating IP is nobody's router.
func (p ndpProtocol) announce(addr netip.Addr) error {
	message := &ndp.NeighborAdvertisement{Override: true, TargetAddress: addr, Options: p.ownMAC(ndp.Target)}
	return p.write(message, netip.IPv6LinkLocalAllNodes())
}

func (p ndpProtocol) ownMAC(direction ndp.Direction) []ndp.Option {
	return []ndp.Option{&ndp.LinkLayerAddress{Direction: direction, Addr: p.link.mac[:]}}
}

func (p ndpProtocol) write(message ndp.Message, to netip.Addr) error {
	_ = p.SetWriteDeadline(time.Now().Add(tick)) // the write reports a closed socket too
	return p.WriteTo(message, nil, to)
}

func (p ndpProtocol) read() (response, error) {
	message, _, _, err := p.ReadFrom()
	if _, failed := errors.AsType[*net.OpError](err); failed {
		return response{}, err
	}
	if advertisement, ok := message.(*ndp.NeighborAdvertisement); ok {
		for _, option := range advertisement.Options {
			if target, ok := option.(*ndp.LinkLayerAddress); ok && target.Direction == ndp.Target {
				return response{advertisement.TargetAddress, macOf(target.Addr)}, nil
			}
		}
	}
	return response{}, nil
}
