package nft

import (
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestMergedRangesHoldTheSameAddressesAndDoNotTouch(t *testing.T) {
	addr := func(last byte) netip.Addr { return netip.AddrFrom4([4]byte{255, 255, 255, last}) }
	rapid.Check(t, func(t *rapid.T) {
		var prefixes []netip.Prefix
		for range rapid.IntRange(0, 20).Draw(t, "prefixes") {
			prefixes = append(prefixes, netip.PrefixFrom(addr(rapid.Byte().Draw(t, "address")), rapid.IntRange(26, 32).Draw(t, "bits")).Masked())
		}
		ranges := merged(RangesOf(prefixes))
		for i := 1; i < len(ranges); i++ {
			if next := ranges[i-1].Last.Next(); !next.IsValid() || !next.Less(ranges[i].First) {
				t.Fatalf("%v touches %v", ranges[i-1], ranges[i])
			}
		}
		for i := range 256 {
			a := addr(byte(i))
			want := slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(a) })
			if got := slices.ContainsFunc(ranges, func(r AddrRange) bool { return !a.Less(r.First) && !r.Last.Less(a) }); got != want {
				t.Fatalf("%s in %v: %t, want %t", a, ranges, got, want)
			}
		}
	})
}
