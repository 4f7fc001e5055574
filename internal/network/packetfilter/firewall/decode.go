package firewall

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/nft"
)

// decoder builds a rule from nftables expressions. A condition is a load, an optional mask, and comparisons.
type decoder struct {
	rule
	sets   *nftables.Conn
	table  nft.TableID
	family nftables.TableFamily // in an inet table, as narrowed by the conditions so far

	loaded  field
	mask    []byte
	pending bool   // the loaded field has not been compared yet
	entries []rule // one per verdict of a verdict map
}

// headerField is the place of a field in the IP header.
type headerField struct {
	family nftables.TableFamily
	offset uint32
}

var (
	headerFields = map[headerField]field{
		{nftables.TableFamilyIPv4, 9}: protocol, {nftables.TableFamilyIPv4, 12}: source, {nftables.TableFamilyIPv4, 16}: destination,
		{nftables.TableFamilyIPv6, 6}: protocol, {nftables.TableFamilyIPv6, 8}: source, {nftables.TableFamilyIPv6, 24}: destination,
	}
	metaFields = map[expr.MetaKey]field{
		expr.MetaKeyNFPROTO: family, expr.MetaKeyL4PROTO: protocol, expr.MetaKeyMARK: tag, expr.MetaKeyPKTTYPE: packetType,
		expr.MetaKeyIIFNAME: inName, expr.MetaKeyIIF: inIndex, expr.MetaKeyOIFNAME: outLink, expr.MetaKeyOIF: outLink,
	}
	conntrackFields = map[expr.CtKey]field{expr.CtKeySTATE: state, expr.CtKeySTATUS: status, expr.CtKeyMARK: tag}
	verdicts        = map[expr.VerdictKind]verdict{
		expr.VerdictAccept: accept, expr.VerdictDrop: drop, expr.VerdictReturn: back, expr.VerdictJump: jump, expr.VerdictGoto: goTo,
	}
)

// constants has the values that fields have for every connection to this host.
var constants = map[field][]byte{addressType: binary.NativeEndian.AppendUint32(nil, unix.RTN_LOCAL), packetType: {unix.PACKET_HOST}}

// translated is the mask of `ct status dnat`.
var translated = binary.NativeEndian.AppendUint32(nil, 1<<5)

var errCatchAll = errors.New("the set has a catch-all element")

func (d *decoder) result() []rule {
	if d.entries != nil {
		return d.entries
	}
	return []rule{d.rule}
}

func (d *decoder) decode(e expr.Any) {
	switch e := e.(type) {
	case *expr.Counter:
	case *expr.Log:
		d.verdict = logOnly
	case *expr.Reject:
		d.verdict = drop
	case *expr.Verdict:
		d.verdict, d.target = verdicts[e.Kind], e.Chain
	case *expr.Target:
		d.verdict = targetVerdict(e.Name)
	case *expr.Queue, *expr.SynProxy:
		d.verdict = handOver
	case *expr.Limit:
		d.add(rate, false)
	case *expr.Fib:
		d.load(fibField(e))
	case *expr.Match:
		d.decodeExtension(e, addressSize(d.family))
	case *expr.Payload:
		d.load(d.payloadField(e))
	case *expr.Meta:
		d.load(metaFields[e.Key])
	case *expr.Ct:
		d.load(conntrackFields[e.Key])
	case *expr.Bitwise:
		d.mask = e.Mask
		if len(e.Mask) == 0 || slices.ContainsFunc(e.Xor, func(b byte) bool { return b != 0 }) { // another operation than "and"
			d.loaded = unknown
		}
	case *expr.Cmp:
		d.compare(e)
	case *expr.Range:
		d.match(e.Op == expr.CmpOpNeq, span{e.FromData, e.ToData})
	case *expr.Lookup:
		d.lookup(e)
	default:
		d.opaque, d.loaded = true, unknown
	}
}

func (d *decoder) load(f field) {
	if d.pending { // a concatenation
		f = unknown
	}
	d.loaded, d.mask, d.pending = f, nil, true
}

func (d *decoder) payloadField(e *expr.Payload) field {
	if e.Base == expr.PayloadBaseTransportHeader && e.Offset == 2 && e.Len == 2 {
		return port
	}
	if e.Base == expr.PayloadBaseTransportHeader && e.Offset == 0 && e.Len == 4 {
		return bothPorts
	}
	if e.Base == expr.PayloadBaseTransportHeader && e.Offset == 13 && e.Len == 1 {
		return tcpFlags
	}
	f := headerFields[headerField{d.family, e.Offset}]
	if e.Base != expr.PayloadBaseNetworkHeader || (f == protocol && e.Len != 1) {
		return unknown
	}
	return f
}

func fibField(e *expr.Fib) field {
	if *e == (expr.Fib{Register: e.Register, FlagDADDR: true, ResultADDRTYPE: true}) {
		return addressType
	}
	return unknown
}

func addressSize(f nftables.TableFamily) int {
	if f == nftables.TableFamilyIPv4 {
		return net.IPv4len
	}
	return net.IPv6len
}

func (d *decoder) compare(e *expr.Cmp) {
	lowest, highest := make([]byte, len(e.Data)), bytes.Repeat([]byte{0xff}, len(e.Data))
	negated := e.Op == expr.CmpOpNeq
	switch {
	case e.Op == expr.CmpOpGte || e.Op == expr.CmpOpLt:
		d.match(e.Op == expr.CmpOpLt, span{e.Data, highest})
	case e.Op == expr.CmpOpLte || e.Op == expr.CmpOpGt:
		d.match(e.Op == expr.CmpOpGt, span{lowest, e.Data})
	case d.loaded == state && d.mask != nil && bytes.Equal(e.Data, lowest): // state & bits != 0
		d.match(!negated, exactly(d.mask...))
	case d.loaded == status && bytes.Equal(d.mask, translated):
		d.require(bytes.Equal(e.Data, lowest) != negated)
		d.pending = false
	case d.loaded == bothPorts && d.mask == nil && !negated && len(e.Data) == 4: // nft merges adjacent fields
		d.opaque = true
		d.loaded = port
		d.match(false, exactly(e.Data[2:]...))
	case d.loaded == tcpFlags:
		d.setFlags(slices.Concat(d.mask, highest)[0], e.Data[0], negated)
		d.pending = false
	case d.loaded == source || d.loaded == destination:
		d.compareAddress(negated, e.Data)
	default:
		if d.loaded == family && !negated {
			d.family = nftables.TableFamily(e.Data[0])
		}
		d.match(negated, exactly(e.Data...))
	}
}

// compareAddress decodes a prefix, which is a masked address or its leading bytes.
func (d *decoder) compareAddress(negated bool, data []byte) {
	size := addressSize(d.family)
	if len(data) > size && d.loaded == source && d.mask == nil && !negated { // nft merges adjacent fields
		d.match(false, exactly(data[:size]...))
		d.loaded, data = destination, data[size:]
	}

	bits := 8 * len(data)
	if d.mask != nil {
		var width int
		if bits, width = net.IPMask(d.mask).Size(); width == 0 {
			bits = -1 // the mask has gaps
		}
	}
	addr, _ := netip.AddrFromSlice(slices.Concat(data, make([]byte, size))[:size])
	if p := netip.PrefixFrom(addr, bits); p.IsValid() {
		d.mask = nil
		d.match(negated, prefixSpan(p))
	} else {
		d.opaque, d.pending = true, false
	}
}

// match adds a condition on the loaded field.
func (d *decoder) match(negated bool, spans ...span) {
	d.pending = false
	size := map[field]int{source: addressSize(d.family), destination: addressSize(d.family), state: 4, port: 2}[d.loaded]
	wrongSize := size != 0 && slices.ContainsFunc(spans, func(s span) bool { return len(s.first) != size })

	switch {
	case d.loaded == tag || d.loaded == status:
		d.tagged = true
	case constants[d.loaded] != nil && d.mask == nil:
		d.require(contains(spans, constants[d.loaded]) != negated)
	case d.loaded == state && !wrongSize && len(spans) > 0:
		var bits uint32
		for _, s := range spans {
			bits |= binary.NativeEndian.Uint32(s.first)
		}
		d.setStates(bits, negated)
	case d.loaded == unknown || d.loaded >= state || d.mask != nil || wrongSize:
		d.opaque = true
	default:
		d.add(d.loaded, negated, spans...)
	}
}

func (d *decoder) lookup(e *expr.Lookup) {
	switch isSet := !e.IsDestRegSet; {
	case isSet && d.loaded == unknown:
		d.match(e.Invert)
		return
	case isSet && d.mask == nil && (d.loaded == source || d.loaded == destination):
		d.addList(d.loaded, e.Invert, listID{table: d.table, name: e.SetName, size: addressSize(d.family)})
		d.pending = false
		return
	}

	byValue, err := readSet(d.sets, d.table, e.SetName)
	switch {
	case err != nil && e.IsDestRegSet && e.DestRegister == unix.NFT_REG_VERDICT:
		d.verdict = handOver
		d.opaque = true
	case err != nil || e.DestRegister != unix.NFT_REG_VERDICT: // a map to data
		d.opaque, d.loaded, d.pending = true, unknown, false
	case !e.IsDestRegSet:
		d.match(e.Invert, byValue[""]...)
	default:
		for _, value := range slices.Sorted(maps.Keys(byValue)) {
			entry := *d
			entry.matches = slices.Clone(d.matches)
			entry.match(false, byValue[value]...)
			entry.decode(verdictIn([]byte(value)))
			d.entries = append(d.entries, entry.rule)
		}
	}
}

// readSet returns the keys of a map by value, or those of a set under "".
func readSet(conn *nftables.Conn, table nft.TableID, name string) (map[string][]span, error) {
	set, err := conn.GetSetByName(&nftables.Table{Family: table.Family, Name: table.Name}, name)
	if err != nil {
		return nil, err
	}
	elements, err := conn.GetSetElements(set)
	if err != nil {
		return nil, err
	}

	if slices.ContainsFunc(elements, func(e nftables.SetElement) bool { return len(e.Key) == 0 }) {
		return nil, errCatchAll
	}
	slices.SortFunc(elements, func(a, b nftables.SetElement) int { return bytes.Compare(a.Key, b.Key) })
	var ends [][]byte // an interval ends before the next of these
	for _, e := range elements {
		if e.IntervalEnd {
			ends = append(ends, e.Key)
		}
	}

	byValue := map[string][]span{}
	for _, e := range elements {
		for len(ends) > 0 && bytes.Compare(ends[0], e.Key) <= 0 {
			ends = ends[1:]
		}
		s := exactly(e.Key...)
		switch {
		case e.IntervalEnd:
			continue
		case len(ends) > 0:
			s.last = predecessor(ends[0])
		case set.Interval:
			s.last = bytes.Repeat([]byte{0xff}, len(e.Key))
		}
		byValue[string(e.Val)] = append(byValue[string(e.Val)], s)
	}
	return byValue, nil
}

// predecessor subtracts 1 from a big-endian number.
func predecessor(number []byte) []byte {
	number = slices.Clone(number)
	for i := len(number) - 1; i >= 0; i-- {
		if number[i]--; number[i] != 0xff {
			break
		}
	}
	return number
}
