package corefile

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/miekg/dns"
)

// Zones are domain names in lower case, with a trailing dot.
type Zones []string

// Match returns the longest zone that contains the name, or "".
func (zones Zones) Match(name string) (longest string) {
	for _, z := range zones {
		if len(z) > len(longest) && (z == "." || dns.IsSubDomain(z, name)) {
			longest = z
		}
	}
	return longest
}

// Contain reports whether any zone contains the name.
func (zones Zones) Contain(name string) bool { return zones.Match(name) != "" }

var root = Zones{"."}

// parseZones parses domain names, and CIDRs that stand for their reverse zones. Without words, it returns unset.
func parseZones(words []string, unset Zones) (zones Zones, err error) {
	if len(words) == 0 {
		return unset, nil
	}
	for _, word := range words {
		name := strings.TrimSuffix(strings.TrimPrefix(word, "dns://"), ":53")
		prefix, notCIDR := netip.ParsePrefix(name)
		switch _, valid := dns.IsDomainName(name); {
		case notCIDR == nil && !prefix.Addr().Is4In6():
			zones = append(zones, reverseZones(prefix.Masked())...)
		case strings.Contains(name, ":"):
			return nil, fmt.Errorf("%.64q: only plain DNS on port 53 is supported", word)
		case !valid || strings.ContainsAny(name, "{}()"):
			return nil, fmt.Errorf("%.64q is not a zone", word)
		default:
			zones = append(zones, dns.CanonicalName(name))
		}
	}
	return zones, nil
}

// reverseZones returns the zones below in-addr.arpa or ip6.arpa that cover exactly the prefix.
func reverseZones(p netip.Prefix) Zones {
	bitsPerLabel := 8
	if p.Addr().Is6() {
		bitsPerLabel = 4
	}
	if p.Bits()%bitsPerLabel == 0 {
		name, _ := dns.ReverseAddr(p.Addr().String())
		return Zones{name[dns.Split(name)[(p.Addr().BitLen()-p.Bits())/bitsPerLabel]:]}
	}
	bytes := p.Addr().AsSlice()
	bytes[p.Bits()/8] |= 0x80 >> (p.Bits() % 8)
	upper, _ := netip.AddrFromSlice(bytes)
	return append(reverseZones(netip.PrefixFrom(p.Addr(), p.Bits()+1)), reverseZones(netip.PrefixFrom(upper, p.Bits()+1))...)
}
