package nft

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
)

// Hash returns a hash of the values, for use in a set or chain name. The hash is cryptographic because users control
// the values. A tenant who could produce a collision would share another tenant's set or chain.
func Hash(values ...any) string {
	h := sha256.New()
	fmt.Fprintln(h, values...)
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// AddrRange is a range of addresses that includes both ends.
type AddrRange struct{ First, Last netip.Addr }

func (r AddrRange) String() string { return r.First.String() + "-" + r.Last.String() }

// RangeOf converts a prefix to the range from its first to its last address.
func RangeOf(p netip.Prefix) AddrRange {
	first := p.Masked().Addr()
	last := first.AsSlice()
	for bit := p.Bits(); bit < first.BitLen(); bit++ {
		last[bit/8] |= 0x80 >> (bit % 8)
	}
	addr, _ := netip.AddrFromSlice(last)
	return AddrRange{first, addr}
}

// RangesOf converts each prefix to an address range.
func RangesOf(prefixes []netip.Prefix) []AddrRange {
	ranges := make([]AddrRange, len(prefixes))
	for i, p := range prefixes {
		ranges[i] = RangeOf(p)
	}
	return ranges
}

// RangeSet returns an interval set of the addresses in the ranges, which may overlap. The set's name is the given
// prefix plus a hash of its contents, so the set is replaced as a whole and never modified.
func (f *Family) RangeSet(prefix string, ranges []AddrRange) (Set, []Element) {
	ranges = merged(ranges)
	elements := make([]Element, 0, 2*len(ranges))
	for _, r := range ranges {
		elements = append(elements, Element{Key: Key(r.First)})
		if next := r.Last.Next(); next.IsValid() { // a range up to the highest address has no end element
			elements = append(elements, Element{Key: Key(next), End: true})
		}
	}
	return Set{Name: prefix + Hash(ranges), Key: []nftables.SetDatatype{f.Address}, Interval: true}, elements
}

// merged sorts the ranges and merges overlapping or adjacent ranges, as the kernel requires.
func merged(ranges []AddrRange) (all []AddrRange) {
	ranges = slices.Clone(ranges)
	slices.SortFunc(ranges, func(a, b AddrRange) int { return a.First.Compare(b.First) })
	for _, r := range ranges {
		switch n := len(all) - 1; {
		case n < 0 || all[n].Last.Less(r.First) && all[n].Last.Next() != r.First:
			all = append(all, r)
		case all[n].Last.Less(r.Last):
			all[n].Last = r.Last
		}
	}
	return all
}
