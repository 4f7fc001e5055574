package nft

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Packet mark (fwmark) bits. They are local to the host.
const (
	// MasqueradeMark marks packets for source NAT on egress. It is the bit that kube-proxy uses.
	MasqueradeMark = 0x4000
	// AcceptMark marks traffic within the cluster, which the host's other firewalls must accept; see
	// internal/network/packetfilter.
	AcceptMark = 0x1000
	// OutsideMark marks the cluster's traffic with other hosts, which those firewalls must accept unless an explicit rule
	// drops it. CNI plugins, VPNs and administrators use the lower bits.
	OutsideMark = 0x10000000
	// ExposedMark marks another host's packets to a host port or a Service. OutsideMark cannot identify them, because a
	// packet from another node inherits it from its VXLAN packet. If the endpoint is not a pod, the connection has it too.
	ExposedMark = 0x20000000
	// ExemptMark marks the first packet of a connection that a firewall's default does not apply to: the user has
	// published its port, or the client is another node or one of the host's guests.
	ExemptMark = 0x40000000
	// EndpointMark marks the packets to a Service's endpoint in this host's network, such as a hostNetwork pod.
	EndpointMark = 0x80000000
)

// InboundPriority is the priority at which clients' packets to published ports get their marks. It precedes mangle.
const InboundPriority = -152

// OutputPriority is the priority at which the host's own packets get their marks. It follows DNAT.
const OutputPriority = -99

// ExemptChain returns a base chain for rules that set ExemptMark. As a NAT chain, it sees only the first packet of a
// connection, and it precedes those that translate.
func ExemptChain(rules ...Rule) Chain {
	hook := Hook{Type: nftables.ChainTypeNAT, Number: *nftables.ChainHookPrerouting, Priority: *nftables.ChainPriorityNATDest - 2}
	return Chain{Name: "exempt", Hook: &hook, Rules: rules}
}

// InSet matches packets for which the concatenation of the given fields is an element of the named set.
func InSet(set string, fields ...Field) Statement { return inSet(set, false, fields) }

// NotInSet matches packets for which the concatenation of the given fields is not an element of the named set.
func NotInSet(set string, fields ...Field) Statement { return inSet(set, true, fields) }

func inSet(set string, invert bool, fields []Field) Statement {
	text, exprs := load(fields)
	sign := " @"
	if invert {
		sign = " != @"
	}
	return Statement{text + sign + set, append(exprs, &expr.Lookup{SourceRegister: firstRegister, SetName: set, Invert: invert})}
}

// VerdictMap applies the verdict that the map holds for the fields' values. On a miss, evaluation continues with the
// next rule.
func VerdictMap(name string, fields ...Field) Statement {
	text, exprs := load(fields)
	return Statement{text + " vmap @" + name, append(exprs, &expr.Lookup{SourceRegister: firstRegister, IsDestRegSet: true, SetName: name})}
}

// DNAT rewrites the destination to the address and port that a map gives for the fields' values.
func (f *Family) DNAT(mapName string, fields ...Field) Statement {
	text, exprs := load(fields)
	exprs = append(exprs, &expr.Lookup{SourceRegister: firstRegister, DestRegister: firstRegister, IsDestRegSet: true, SetName: mapName})
	return Statement{"dnat to " + text + " map @" + mapName, append(exprs, f.dnatToRegisters(firstRegister))}
}

// RandomDNAT rewrites the destination to a random entry of the named map, whose keys must be 0 to count-1.
func (f *Family) RandomDNAT(mapName string, count uint32) Statement {
	text, number := random(count)
	return Statement{"dnat to " + text + " map @" + mapName, []expr.Any{
		number, &expr.Lookup{SourceRegister: firstRegister, DestRegister: firstRegister, IsDestRegSet: true, SetName: mapName}, f.dnatToRegisters(firstRegister),
	}}
}

// DNATTo rewrites the destination to one address and port.
func (f *Family) DNATTo(to netip.AddrPort) Statement {
	port := firstRegister + f.Address.Bytes/4
	return Statement{"dnat to " + to.String(), []expr.Any{
		&expr.Immediate{Register: firstRegister, Data: to.Addr().AsSlice()},
		&expr.Immediate{Register: port, Data: binary.BigEndian.AppendUint16(nil, to.Port())},
		f.dnatToRegisters(firstRegister),
	}}
}

// OneIn matches a packet with a probability of 1/count.
func OneIn(count uint32) Statement {
	text, number := random(count)
	return Statement{text + " 0", []expr.Any{number, &expr.Cmp{Op: expr.CmpOpEq, Register: firstRegister, Data: make([]byte, 4)}}}
}

func random(count uint32) (text string, number expr.Any) {
	return fmt.Sprintf("numgen random mod %d", count), &expr.Numgen{Register: firstRegister, Modulus: count, Type: unix.NFT_NG_RANDOM}
}

// UpdateSet adds a field's value to a dynamic set, or refreshes the timeout of an existing element. If the set is full,
// nothing is added and the rest of the rule is skipped.
func UpdateSet(set string, f Field, timeout time.Duration) Statement {
	text, exprs := load([]Field{f})
	return Statement{fmt.Sprintf("update @%s { %s timeout %ds }", set, text, int(timeout.Seconds())),
		append(exprs, &expr.Dynset{SrcRegKey: firstRegister, SetName: set, Operation: unix.NFT_DYNSET_OP_UPDATE, Timeout: timeout})}
}

// dnatToRegisters rewrites the destination to the address and port stored starting at the given register.
func (f *Family) dnatToRegisters(register uint32) expr.Any {
	return &expr.NAT{
		Type: expr.NATTypeDestNAT, Family: uint32(f.Table), Specified: true,
		RegAddrMin: register, RegProtoMin: register + f.Address.Bytes/4,
	}
}

// Masquerade rewrites the source to the node's address on egress.
func Masquerade() Statement {
	return Statement{"masquerade fully-random", []expr.Any{&expr.Masq{FullyRandom: true}}}
}

// ToThisNode matches packets to an address of this host.
func ToThisNode() Statement {
	return Statement{"fib daddr type local", addressType(&expr.Fib{Register: firstRegister, FlagDADDR: true, ResultADDRTYPE: true})}
}

// ToReachableNode is like ToThisNode but excludes the IPv6 loopback address. Connections to ::1 must not be DNATed to a
// pod, because the kernel would drop the replies as coming from another host.
func (f *Family) ToReachableNode() Statement {
	here := ToThisNode()
	if f == IPv4 {
		return here
	}
	remote := f.Daddr().NotIn(f.Loopback)
	return Statement{remote.Text + " " + here.Text, append(remote.Exprs, here.Exprs...)}
}

// FromThisNode matches packets from an address of this host.
func FromThisNode() Statement {
	return Statement{"fib saddr type local", addressType(&expr.Fib{Register: firstRegister, FlagSADDR: true, ResultADDRTYPE: true})}
}

func addressType(e *expr.Fib) []expr.Any {
	return []expr.Any{e, &expr.Cmp{Op: expr.CmpOpEq, Register: firstRegister, Data: binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)}}
}

// FromLinks matches packets whose input interface name starts with prefix.
func FromLinks(prefix string) Statement { return FromLink(prefix + "*") }

// NotFromLinks matches the packets that FromLinks does not.
func NotFromLinks(prefix string) Statement { return inputLink(prefix+"*", expr.CmpOpNeq, " != ") }

// NotFromLink matches the packets that FromLink does not.
func NotFromLink(name string) Statement { return inputLink(name, expr.CmpOpNeq, " != ") }

// FromLink matches packets whose input interface has the name. A trailing * matches any suffix.
func FromLink(name string) Statement { return inputLink(name, expr.CmpOpEq, " ") }

func inputLink(name string, op expr.CmpOp, sign string) Statement {
	compared, isPrefix := strings.CutSuffix(name, "*")
	if !isPrefix {
		compared += "\x00"
	}
	return Statement{fmt.Sprintf("iifname%s%q", sign, name), []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: firstRegister},
		&expr.Cmp{Op: op, Register: firstRegister, Data: []byte(compared)},
	}}
}

// ToLink matches packets whose output interface is name.
func ToLink(name string) Statement {
	return Statement{fmt.Sprintf("oifname %q", name), []expr.Any{
		&expr.Meta{Key: expr.MetaKeyOIFNAME, Register: firstRegister},
		&expr.Cmp{Op: expr.CmpOpEq, Register: firstRegister, Data: append([]byte(name), 0)},
	}}
}

// IPS_CONFIRMED and IPS_DST_NAT of nf_conntrack_common.h.
const statusConfirmed, statusDNAT = 1 << 3, 1 << 5

// FirstPacket matches the packet that opens a connection. If that is dropped, it also matches the next attempt.
func FirstPacket() Statement {
	return Statement{"ct status & confirmed == 0", noFlags(&expr.Ct{Key: expr.CtKeySTATUS, Register: firstRegister}, statusConfirmed)}
}

// DestinationTranslated matches connections whose destination was rewritten.
func DestinationTranslated() Statement {
	return Statement{"ct status dnat", flags(&expr.Ct{Key: expr.CtKeySTATUS, Register: firstRegister}, statusDNAT)}
}

// NewConnection matches packets of connections that have no reply yet.
func NewConnection() Statement {
	return Statement{"ct state new", flags(&expr.Ct{Key: expr.CtKeySTATE, Register: firstRegister}, expr.CtStateBitNEW)}
}

// Established matches packets of connections that have a reply, and ICMP errors about them.
func Established() Statement {
	return Statement{"ct state established,related", flags(&expr.Ct{Key: expr.CtKeySTATE, Register: firstRegister}, expr.CtStateBitESTABLISHED|expr.CtStateBitRELATED)}
}

// NeighborDiscovery matches IPv6 neighbor solicitations and advertisements. Their hop limit of 255 proves that they
// were not routed (RFC 4861), because the kernel decrements it before the forward hook.
func NeighborDiscovery() Statement {
	const solicitation, advertisement, hopLimitOffset = 135, 136, 7
	return Statement{"icmpv6 type 135-136 ip6 hoplimit 255", append(Protocol.Is(unix.IPPROTO_ICMPV6).Exprs,
		&expr.Payload{DestRegister: firstRegister, Base: expr.PayloadBaseTransportHeader, Len: 1},
		&expr.Range{Op: expr.CmpOpEq, Register: firstRegister, FromData: []byte{solicitation}, ToData: []byte{advertisement}},
		&expr.Payload{DestRegister: firstRegister, Base: expr.PayloadBaseNetworkHeader, Offset: hopLimitOffset, Len: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: firstRegister, Data: []byte{255}},
	)}
}

// InStates matches packets whose conntrack state is one of the bits, such as expr.CtStateBitNEW.
func InStates(bits uint32) Statement {
	return Statement{fmt.Sprintf("ct state & %#x != 0", bits), flags(&expr.Ct{Key: expr.CtKeySTATE, Register: firstRegister}, bits)}
}

// FromClient matches packets from the side that opened the connection.
func FromClient() Statement {
	return Statement{"ct direction original", []expr.Any{
		&expr.Ct{Key: expr.CtKeyDIRECTION, Register: firstRegister},
		&expr.Cmp{Op: expr.CmpOpEq, Register: firstRegister, Data: []byte{0}},
	}}
}

// Marked matches packets whose mark has the given bit set.
func Marked(bit uint32) Statement {
	return Statement{fmt.Sprintf("meta mark & %#x != 0", bit), flags(&expr.Meta{Key: expr.MetaKeyMARK, Register: firstRegister}, bit)}
}

// Unmarked matches the packets that Marked does not.
func Unmarked(bit uint32) Statement {
	return Statement{fmt.Sprintf("meta mark & %#x == 0", bit), noFlags(&expr.Meta{Key: expr.MetaKeyMARK, Register: firstRegister}, bit)}
}

// flags evaluates the load expression and matches if the loaded value has any of the given bits set.
func flags(load expr.Any, bits uint32) []expr.Any { return compareFlags(load, bits, expr.CmpOpNeq) }

// noFlags is the negation of flags.
func noFlags(load expr.Any, bits uint32) []expr.Any { return compareFlags(load, bits, expr.CmpOpEq) }

func compareFlags(load expr.Any, bits uint32, withZero expr.CmpOp) []expr.Any {
	return []expr.Any{
		load,
		&expr.Bitwise{SourceRegister: firstRegister, DestRegister: firstRegister, Len: 4, Mask: binaryutil.NativeEndian.PutUint32(bits), Xor: make([]byte, 4)},
		&expr.Cmp{Op: withZero, Register: firstRegister, Data: make([]byte, 4)},
	}
}

// SetMark sets a bit of the mark.
func SetMark(bit uint32) Statement {
	return Statement{fmt.Sprintf("meta mark set meta mark | %#x", bit), changeMark(bit, bit)}
}

// ClearMark clears a bit of the mark.
func ClearMark(bit uint32) Statement {
	return Statement{fmt.Sprintf("meta mark set meta mark & ~%#x", bit), changeMark(bit, 0)}
}

func changeMark(bit, to uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyMARK, Register: firstRegister},
		replaceBits(bit, to),
		&expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: firstRegister},
	}
}

// ConnectionMarked matches the packets of connections whose mark has the given bit set.
func ConnectionMarked(bit uint32) Statement {
	return Statement{fmt.Sprintf("ct mark & %#x != 0", bit), flags(&expr.Ct{Key: expr.CtKeyMARK, Register: firstRegister}, bit)}
}

// MarkConnection sets a bit of the connection's mark.
func MarkConnection(bit uint32) Statement {
	return Statement{fmt.Sprintf("ct mark set ct mark | %#x", bit), []expr.Any{
		&expr.Ct{Key: expr.CtKeyMARK, Register: firstRegister},
		replaceBits(bit, bit),
		&expr.Ct{Key: expr.CtKeyMARK, SourceRegister: true, Register: firstRegister},
	}}
}

func replaceBits(bits, with uint32) expr.Any {
	return &expr.Bitwise{
		SourceRegister: firstRegister, DestRegister: firstRegister, Len: 4,
		Mask: binaryutil.NativeEndian.PutUint32(^bits), Xor: binaryutil.NativeEndian.PutUint32(with),
	}
}

// Unreachable is the ICMP code that the sender of a rejected packet gets.
type Unreachable string

// ICMP unreachable codes, named as in nft(8).
const (
	HostUnreachable Unreachable = "host-unreachable"
	PortUnreachable Unreachable = "port-unreachable"
)

// Reject rejects a packet with an ICMP error.
func (f *Family) Reject(why Unreachable) Statement {
	return Statement{"reject with icmp " + string(why), []expr.Any{&expr.Reject{Type: unix.NFT_REJECT_ICMP_UNREACH, Code: f.unreachable[why]}}}
}

// ResetTCP rejects a TCP connection with a RST, like a closed port.
func ResetTCP() Statement {
	return Statement{"reject with tcp reset", []expr.Any{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}}}
}

// NoReversePath matches packets that fail a strict reverse path check: they arrive on a link other than the one their
// source address is routed to. It is valid in the prerouting hook.
func NoReversePath() Statement {
	return Statement{"fib saddr . iif oif 0", []expr.Any{
		&expr.Fib{Register: firstRegister, FlagSADDR: true, FlagIIF: true, ResultOIF: true},
		&expr.Cmp{Op: expr.CmpOpEq, Register: firstRegister, Data: make([]byte, 4)},
	}}
}

// VXLANNetwork matches UDP packets whose payload is a VXLAN header with this network identifier (RFC 7348).
func VXLANNetwork(vni uint32) Statement {
	return Statement{fmt.Sprintf("@th,96,24 %#x", vni), []expr.Any{
		&expr.Payload{DestRegister: firstRegister, Base: expr.PayloadBaseTransportHeader, Offset: 12, Len: 3},
		&expr.Cmp{Op: expr.CmpOpEq, Register: firstRegister, Data: binaryutil.BigEndian.PutUint32(vni)[1:]},
	}}
}

// TransportWord is the 16 bits at an offset, in bytes, from the start of the transport header.
func TransportWord(offset uint32) Field {
	return Field{fmt.Sprintf("@th,%d,16", 8*offset), nftables.TypeInetService, func(r uint32) expr.Any {
		return &expr.Payload{DestRegister: r, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2}
	}}
}

// SetTransportWord overwrites a TransportWord. It updates no checksum.
func SetTransportWord(offset uint32, value uint16) Statement {
	return Statement{fmt.Sprintf("%s set %#x", TransportWord(offset).Text, value), []expr.Any{
		&expr.Immediate{Register: firstRegister, Data: binaryutil.BigEndian.PutUint16(value)},
		&expr.Payload{
			OperationType: expr.PayloadWrite, SourceRegister: firstRegister, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2,
		},
	}}
}

// TCPSyn matches the first segment in each direction of a TCP connection.
func TCPSyn() Statement {
	const flagsAt, syn = 13, 0x02
	return Statement{"tcp flags syn", append(Protocol.Is(unix.IPPROTO_TCP).Exprs,
		&expr.Payload{DestRegister: firstRegister, Base: expr.PayloadBaseTransportHeader, Offset: flagsAt, Len: 1},
		&expr.Bitwise{SourceRegister: firstRegister, DestRegister: firstRegister, Len: 1, Mask: []byte{syn}, Xor: []byte{0}},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: firstRegister, Data: []byte{0}},
	)}
}

// ClampMSS lowers the MSS option of a SYN packet to fit the route MTU in both directions. It never increases the MSS.
func ClampMSS() Statement {
	const maxSegment = 2 // TCP option kind for MSS
	return Statement{"tcp option maxseg size set rt mtu", []expr.Any{
		&expr.Rt{Register: firstRegister, Key: expr.RtTCPMSS},
		&expr.Byteorder{SourceRegister: firstRegister, DestRegister: firstRegister, Op: expr.ByteorderHton, Len: 2, Size: 2},
		&expr.Exthdr{SourceRegister: firstRegister, Op: expr.ExthdrOpTcpopt, Type: maxSegment, Offset: 2, Len: 2},
	}}
}
