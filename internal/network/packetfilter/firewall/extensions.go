package firewall

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"
)

// decodeExtension adds a match of iptables-nft to the rule.
func (r *rule) decodeExtension(m *expr.Match, addressSize int) {
	switch info := m.Info.(type) {
	case *xt.Comment:
		r.comment = string(*info)
	case *xt.Tcp:
		r.opaque = r.opaque || info.Option != 0
		if info.FlagsMask != 0 {
			r.setFlags(info.FlagsMask, info.FlagsCmp, info.InvFlags&xt.TcpInvFlags != 0)
		}
		r.addPorts(info.SrcPorts, info.DstPorts, info.InvFlags&xt.TcpInvDestPorts != 0)
	case *xt.Udp:
		r.addPorts(info.SrcPorts, info.DstPorts, info.InvFlags&xt.UdpInvDestPorts != 0)
	case *xt.ConntrackMtinfo3:
		const byState, alias = uint16(xt.ConntrackState), 1 << 13 // XT_CONNTRACK_STATE_ALIAS stands for `-m state`
		r.opaque = r.opaque || info.MatchFlags&^alias != byState
		r.setStates(uint32(info.StateMask), info.InvertFlags&byState != 0) // the usual states have the same bits in nftables
	case *xt.AddrTypeV1:
		const inverted = 2 // XT_ADDRTYPE_INVERT_DEST
		if info.Source != 0 || info.Flags&^inverted != 0 {
			r.opaque = true
		} else {
			r.require((info.Dest&uint16(xt.AddrTypeLocal) != 0) != (info.Flags == inverted))
		}
	case *xt.Unknown:
		switch {
		case m.Name == "limit":
			r.add(rate, false)
		case m.Name == "pkttype" && len(*info) >= 8: // struct xt_pkttype_info: the type, and whether it is inverted
			r.require((binary.NativeEndian.Uint32(*info) == unix.PACKET_HOST) != (binary.NativeEndian.Uint32((*info)[4:]) != 0))
		case m.Name == "rt" && selectsSourceRouting(*info):
			r.require(false)
		case m.Name == "mark" || m.Name == "connmark":
			r.tagged = true
		case m.Name == "multiport" && m.Rev == 1:
			r.addMultiport(*info)
		case m.Name == "set" && m.Rev > 0:
			r.addIPSet(*info, addressSize)
		default:
			r.opaque = true
		}
	default:
		r.opaque = true
	}
}

// selectsSourceRouting reports whether a struct ip6t_rt asks for the routing header of type 0, which ufw drops. So does the
// kernel that delivers a packet (RFC 5095).
func selectsSourceRouting(data []byte) bool {
	const flagsAt, byType = 16, 1 // IP6T_RT_TYP; the inverted flags follow
	return len(data) > flagsAt+1 && binary.NativeEndian.Uint32(data) == 0 && data[flagsAt]&byType != 0 && data[flagsAt+1] == 0
}

var (
	decidingTargets = map[string]verdict{"ACCEPT": accept, "DROP": drop, "REJECT": drop, "RETURN": back, "LOG": logOnly, "NFLOG": logOnly}
	// passingTargets are the other targets of iptables after which a packet goes on to the next rule.
	passingTargets = strings.Fields(`AUDIT CHECKSUM CLASSIFY CONNMARK CONNSECMARK DSCP ECN HL HMARK IDLETIMER LED MARK RATEEST SECMARK
		SET TCPMSS TCPOPTSTRIP TEE TOS TRACE TTL`)
)

func targetVerdict(name string) verdict {
	if v, known := decidingTargets[name]; known || slices.Contains(passingTargets, name) {
		return v
	}
	return handOver
}

// addIPSet decodes a struct xt_set_info: index, dimensions and flags. The options that follow it are not modelled.
func (r *rule) addIPSet(data []byte, addressSize int) {
	const inverted, bySource = 1, 2 // IPSET_INV_MATCH, IPSET_DIM_ONE_SRC
	if len(data) <= 4 || data[2] != 1 || data[3]&^inverted != bySource || slices.Max(data[4:]) != 0 {
		r.opaque = true
		return
	}
	r.addList(source, data[3]&inverted != 0, listID{index: binary.NativeEndian.Uint16(data), size: addressSize})
}

func (r *rule) addPorts(from, to [2]uint16, negated bool) {
	all := [2]uint16{0, math.MaxUint16}
	r.opaque = r.opaque || from != all
	if to != all {
		r.add(port, negated, portSpan(to[0], to[1]))
	}
}

func (r *rule) addMultiport(data []byte) {
	const destinationPorts = 1 // XT_MULTIPORT_DESTINATION
	var info struct {          // struct xt_multiport_v1
		Flags, Count uint8
		Ports        [15]uint16
		StartsRange  [15]bool
		Invert       bool
	}
	if _, err := binary.Decode(data, binary.NativeEndian, &info); err != nil || info.Flags != destinationPorts {
		r.opaque = true
		return
	}

	var spans []span
	for i, count := 0, min(int(info.Count), len(info.Ports)); i < count; i++ {
		first := info.Ports[i]
		if info.StartsRange[i] && i+1 < count {
			i++
		}
		spans = append(spans, portSpan(first, info.Ports[i]))
	}
	r.add(port, info.Invert, spans...)
}
