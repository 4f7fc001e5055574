package packetfilter

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/observation"
	"github.com/proa-project/proa/internal/network/nft"
)

// Constants of linux/netfilter/nfnetlink_log.h.
const (
	logPacket, logConfig    = unix.NFNL_SUBSYS_ULOG << 8, unix.NFNL_SUBSYS_ULOG<<8 | 1
	attrCommand, attrMode   = 1, 2
	attrPayload, attrPrefix = 9, 10
	commandBind, copyPacket = 1, 2
)

// headerBytes covers the longest IPv4 header and the ports.
const headerBytes = 64

// PacketLog receives the packets that the rules of its nft.Log select. Their prefix must be an observation.Kind.
type PacketLog struct {
	nft.Log
	conn *netlink.Conn
}

// OpenLog binds a free NFLOG group. It fails unless the kernel accepts the log rules, so that they cannot cause it to
// reject a table that enforces something.
func (f *Filter) OpenLog(pods []netip.Prefix) (*PacketLog, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, &netlink.Config{NetNS: f.config.NetNS})
	if err != nil {
		return nil, err
	}
	_ = conn.SetReadBuffer(bufferSize) // a smaller buffer only loses more of a burst
	l := &PacketLog{nft.Log{Pods: pods}, conn}
	for i := range uint32(8) { // firewalls use low numbers
		l.Group = 1<<15 | uint16(crc32.ChecksumIEEE([]byte(f.config.ClusterID))+i)
		if err = l.bind(); err == nil {
			err = f.try(l.Log)
			break
		}
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("the kernel lacks nfnetlink_log, nft_log or nft_limit: %w", err)
	}
	return l, nil
}

func (l *PacketLog) bind() error {
	attributes, err := netlink.MarshalAttributes([]netlink.Attribute{
		{Type: attrCommand, Data: []byte{commandBind}},
		{Type: attrMode, Data: append(binary.BigEndian.AppendUint32(nil, headerBytes), copyPacket, 0)},
	})
	if err != nil {
		return err
	}
	_, err = l.conn.Send(netlink.Message{
		Header: netlink.Header{Type: logConfig, Flags: netlink.Request | netlink.Acknowledge},
		Data:   append(binary.BigEndian.AppendUint16([]byte{unix.AF_UNSPEC, unix.NFNETLINK_V0}, l.Group), attributes...),
	})
	if err == nil {
		_, err = l.conn.Receive() // the acknowledgement, or already a packet from the rules of the previous run
	}
	return err
}

// try creates and deletes a table with the log rules, in one transaction.
func (f *Filter) try(log nft.Log) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	tx, err := f.begin()
	if err != nil {
		return err
	}
	c := nft.NewChange(nft.TableID{Family: nft.IPv4.Table, Name: "proa-probe-" + f.config.ClusterID})
	log.AddTo(c, nft.IPv4, "probe")
	table := tx.conn.AddTable(kernelTable(c.Table))
	tx.update(c, nft.NewChange(c.Table))
	tx.conn.DelTable(table)
	return tx.commit()
}

// Run passes each logged packet to report until ctx is cancelled, and then closes the log.
func (l *PacketLog) Run(ctx context.Context, report func(source netip.Addr, f observation.Failure)) error {
	defer l.conn.Close()
	defer context.AfterFunc(ctx, func() { l.conn.Close() })()
	for {
		messages, err := l.conn.Receive()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return err
		}
		for _, m := range messages {
			prefix, packet := loggedPacket(m)
			if source, f, ok := parseHeaders(packet); ok {
				f.Kind = observation.Kind(prefix)
				report(source, f)
			}
		}
	}
}

func loggedPacket(m netlink.Message) (prefix string, packet []byte) {
	const header = 4 // struct nfgenmsg
	if m.Header.Type != logPacket || len(m.Data) < header {
		return "", nil
	}
	attributes, err := netlink.NewAttributeDecoder(m.Data[header:])
	for err == nil && attributes.Next() {
		switch attributes.Type() {
		case attrPrefix:
			prefix = attributes.String()
		case attrPayload:
			packet = attributes.Bytes()
		}
	}
	return prefix, packet
}

var protocols = map[byte]v1.Protocol{unix.IPPROTO_TCP: v1.ProtocolTCP, unix.IPPROTO_UDP: v1.ProtocolUDP, unix.IPPROTO_SCTP: v1.ProtocolSCTP}

// parseHeaders reads the addresses and the destination port of a TCP, UDP or SCTP packet without IPv6 extension headers.
func parseHeaders(p []byte) (source netip.Addr, f observation.Failure, ok bool) {
	var to netip.Addr
	var length int
	switch {
	case len(p) >= 20 && p[0]>>4 == 4:
		source, to, f.Protocol, length = netip.AddrFrom4([4]byte(p[12:])), netip.AddrFrom4([4]byte(p[16:])), protocols[p[9]], int(p[0]&0xf)*4
	case len(p) >= 40 && p[0]>>4 == 6:
		source, to, f.Protocol, length = netip.AddrFrom16([16]byte(p[8:])), netip.AddrFrom16([16]byte(p[24:])), protocols[p[6]], 40
	}
	if f.Protocol == "" || len(p) < length+4 {
		return source, f, false
	}
	f.To = netip.AddrPortFrom(to, binary.BigEndian.Uint16(p[length+2:]))
	return source, f, true
}
