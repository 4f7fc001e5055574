package nft

import (
	"encoding/binary"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
)

// Key encodes a concatenated set key in the kernel's format. Each part is a netip.Addr, a uint8 (protocol), a uint16
// (port) or a uint32, and is padded to a multiple of four bytes.
func Key(parts ...any) string {
	var b []byte
	for _, p := range parts {
		switch v := p.(type) {
		case netip.Addr:
			b = append(b, v.AsSlice()...)
		case uint8:
			b = append(b, v, 0, 0, 0)
		case uint16:
			b = append(binary.BigEndian.AppendUint16(b, v), 0, 0)
		case uint32:
			b = append(b, binaryutil.NativeEndian.PutUint32(v)...)
		default:
			panic(fmt.Sprintf("nft.Key: %T", p))
		}
	}
	return string(b)
}

func (s *Set) print(b *strings.Builder, elements map[string]*Element) {
	kind, types := "set", typeNames(s.Key)
	switch {
	case s.Verdicts:
		kind, types = "map", types+" : verdict"
	case s.Value != nil:
		kind, types = "map", types+" : "+typeNames(s.Value)
	}
	fmt.Fprintf(b, "\t%s %s {\n\t\ttype %s\n", kind, s.Name, types)
	if s.Interval {
		b.WriteString("\t\tflags interval\n")
	}
	if s.Dynamic > 0 {
		fmt.Fprintf(b, "\t\tsize %d\n\t\tflags dynamic,timeout\n", s.Dynamic)
	}
	for _, key := range slices.Sorted(maps.Keys(elements)) {
		e := elements[key]
		text := describe(s.Key, e.Key)
		switch {
		case e.End:
			text = "(end) " + text
		case s.Verdicts:
			text += " : " + e.Verdict.String()
		case s.Value != nil:
			text += " : " + describe(s.Value, e.Value)
		}
		fmt.Fprintf(b, "\t\t%s\n", text)
	}
	b.WriteString("\t}\n")
}

func typeNames(types []nftables.SetDatatype) string {
	names := make([]string, len(types))
	for i, t := range types {
		names[i] = t.Name
	}
	return strings.Join(names, " . ")
}

// describe formats an encoded set key or value as text, according to its data types.
func describe(types []nftables.SetDatatype, data string) string {
	texts := make([]string, len(types))
	for i, t := range types {
		size := int(t.Bytes+3) / 4 * 4
		part := []byte(data[:size])
		data = data[size:]
		switch t.Name {
		case nftables.TypeIPAddr.Name, nftables.TypeIP6Addr.Name:
			addr, _ := netip.AddrFromSlice(part)
			texts[i] = addr.String()
		case nftables.TypeInetProto.Name:
			texts[i] = protocolName(part[0])
		case nftables.TypeInetService.Name:
			texts[i] = fmt.Sprint(binary.BigEndian.Uint16(part))
		default:
			texts[i] = fmt.Sprint(binaryutil.NativeEndian.Uint32(part))
		}
	}
	return strings.Join(texts, " . ")
}

func (v VerdictTarget) String() string {
	switch v.kind {
	case expr.VerdictAccept:
		return "accept"
	case expr.VerdictDrop:
		return "drop"
	case expr.VerdictReturn:
		return "return"
	case expr.VerdictGoto:
		return "goto " + v.chain
	case expr.VerdictJump:
		return "jump " + v.chain
	}
	return fmt.Sprint("verdict ", v.kind)
}

// Verdicts for use in rules and verdict maps.
var (
	Accept = VerdictTarget{true, expr.VerdictAccept, ""}
	Drop   = VerdictTarget{true, expr.VerdictDrop, ""}
	Return = VerdictTarget{true, expr.VerdictReturn, ""}
)

// Goto continues in a chain without returning.
func Goto(chain string) VerdictTarget { return VerdictTarget{true, expr.VerdictGoto, chain} }

// Jump continues in a chain and returns if that chain issues no verdict.
func Jump(chain string) VerdictTarget { return VerdictTarget{true, expr.VerdictJump, chain} }

// Do returns the verdict as a rule's final statement.
func (v VerdictTarget) Do() Statement {
	return Statement{v.String(), []expr.Any{v.Expr()}}
}

// Expr returns the verdict's kernel expression.
func (v VerdictTarget) Expr() *expr.Verdict { return &expr.Verdict{Kind: v.kind, Chain: v.chain} }
