package policy

import (
	"net/netip"
	"slices"

	networking "k8s.io/api/networking/v1"

	"github.com/proa-project/proa/internal/network/nft"
)

// addressRange includes both its ends.
type addressRange struct{ first, last netip.Addr }

func (r addressRange) String() string { return r.first.String() + "-" + r.last.String() }

func rangeOf(p netip.Prefix) addressRange {
	first := p.Masked().Addr()
	last := first.AsSlice()
	for bit := p.Bits(); bit < p.Addr().BitLen(); bit++ {
		last[bit/8] |= 0x80 >> (bit % 8)
	}
	addr, _ := netip.AddrFromSlice(last)
	return addressRange{first, addr}
}

// rangesOf an ipBlock: its CIDR without the exceptions, in order, none touching another.
func rangesOf(b *networking.IPBlock, f *nft.Family) []addressRange {
	cidr, err := netip.ParsePrefix(b.CIDR)
	if err != nil || !f.Has(cidr.Addr()) {
		return nil
	}
	var excepted []addressRange
	for _, text := range b.Except {
		if p, err := netip.ParsePrefix(text); err == nil && p.Overlaps(cidr) {
			excepted = append(excepted, rangeOf(p))
		}
	}
	slices.SortFunc(excepted, func(a, b addressRange) int { return a.first.Compare(b.first) })
	rest := rangeOf(cidr)
	var ranges []addressRange
	for _, e := range excepted {
		if rest.first.Less(e.first) {
			ranges = append(ranges, addressRange{rest.first, e.first.Prev()})
		}
		if !e.last.Less(rest.last) {
			return ranges
		}
		if !e.last.Less(rest.first) {
			rest.first = e.last.Next()
		}
	}
	return append(ranges, rest)
}
