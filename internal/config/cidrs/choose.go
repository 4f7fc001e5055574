package cidrs

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/sys/advice"
)

// Choose fills in the unset ranges with CIDRs that the host has no route to, which avoids conflicts with running
// clusters, VPNs and container runtimes. It also avoids the given ranges of other clusters, which have no routes while
// they are stopped.
func Choose(want Ranges, others ...Ranges) (Ranges, error) {
	if err := want.Validate(); err != nil {
		return Ranges{}, err
	}
	if want.HasIPv6() {
		if err := nft.CheckIPv6(); err != nil {
			return Ranges{}, err
		}
	}
	used, err := netdump.Routes(want.HasIPv6())
	if err != nil {
		return Ranges{}, err
	}
	return chooseRanges(want, used, others...)
}

// HasIPv6 reports whether one of the ranges is IPv6.
func (r Ranges) HasIPv6() bool {
	return slices.ContainsFunc(r.All(), func(p netip.Prefix) bool { return p.Addr().Is6() })
}

// blocks are the private address blocks to choose from, in order of preference: RFC 1918, then the carrier-grade NAT
// (RFC 6598) and benchmarking (RFC 2544) blocks, which corporate networks seldom use.
var blocks = []struct{ first, last netip.Addr }{
	{netip.MustParseAddr("10.42.0.0"), netip.MustParseAddr("10.253.0.0")},
	{netip.MustParseAddr("172.18.0.0"), netip.MustParseAddr("172.31.0.0")},
	{netip.MustParseAddr("100.64.0.0"), netip.MustParseAddr("100.127.0.0")},
	{netip.MustParseAddr("198.18.0.0"), netip.MustParseAddr("198.19.0.0")},
}

// choice is a cluster CIDR and a Service CIDR in one IP family.
type choice struct{ cluster, service netip.Prefix }

// choices returns the candidates, starting with 10.42.0.0/16 and 10.43.0.0/16 or their IPv6 equivalents.
func choices(ipv6 bool) (all []choice) {
	if ipv6 {
		for n := 42; n < 253; n += 2 {
			all = append(all, choice{unique(n, 56), unique(n+1, 112)})
		}
		return all
	}
	for _, b := range blocks {
		for second := b.first.As4()[1]; second < b.last.As4()[1]; second += 2 {
			all = append(all, choice{slash16(b.first, second), slash16(b.first, second+1)})
		}
	}
	return all
}

// chooseRanges chooses ranges for each requested IP family, or for IPv4 if no range was requested.
func chooseRanges(want Ranges, used []netdump.Route, others ...Ranges) (Ranges, error) {
	families := want.Clusters()
	if len(families) == 0 {
		families = want.Services()
	}
	if len(families) == 0 {
		families = []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0)}
	}
	taken := func(p netip.Prefix) bool {
		return slices.ContainsFunc(used, func(u netdump.Route) bool { return !u.IsDefault() && u.To.Overlaps(p) }) ||
			slices.ContainsFunc(others, func(o Ranges) bool { return slices.ContainsFunc(o.All(), p.Overlaps) })
	}
	var clusters, services []netip.Prefix
	for _, f := range families {
		c, err := choose(choice{InFamily(want.Clusters(), f.Addr()), InFamily(want.Services(), f.Addr())}, f.Addr().Is6(), taken)
		if err != nil {
			return Ranges{}, err
		}
		clusters, services = append(clusters, c.cluster), append(services, c.service)
	}
	if want.Service.IsValid() {
		services = want.Services()
	}
	r, err := Of(clusters, services)
	if err != nil {
		return Ranges{}, err
	}
	if err := r.CheckClusters(used); err != nil {
		return r, err
	}
	for _, own := range r.All() {
		if i := slices.IndexFunc(used, func(u netdump.Route) bool { return u.Inside(own) }); i >= 0 {
			return r, fmt.Errorf("the host has a route to %s over %s, inside the range %s: remove the route, or choose other ranges "+
				"(--cluster-cidr, --service-cidr)", used[i].To, used[i].Link, own)
		}
	}
	return r, nil
}

// choose fills in the unset CIDRs of one IP family with the first free candidates.
func choose(want choice, ipv6 bool, taken func(netip.Prefix) bool) (choice, error) {
	for _, c := range choices(ipv6) {
		if want.cluster.IsValid() {
			c.cluster = want.cluster
		}
		if want.service.IsValid() {
			c.service = want.service
		}
		if c.cluster.Overlaps(c.service) || !want.cluster.IsValid() && taken(c.cluster) || !want.service.IsValid() && taken(c.service) {
			continue
		}
		return c, nil
	}
	return choice{}, errors.New("the host has routes to all private address ranges: choose unused ranges with --cluster-cidr " +
		"and --service-cidr")
}

func slash16(block netip.Addr, second byte) netip.Prefix {
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{block.As4()[0], second, 0, 0}), 16)
}

// unique returns the IPv6 unique local prefix (RFC 4193) fd00:10:<n>::/<bits>.
func unique(n, bits int) netip.Prefix {
	return netip.PrefixFrom(netip.MustParseAddr(fmt.Sprintf("fd00:10:%d::", n)), bits)
}

// LinkPrefix starts the name of each cluster's node link.
const LinkPrefix = "proa"

// CheckClusters returns an error if one of the routes belongs to a cluster and uses the ranges. It ignores conflicts
// with routes of other software, which should not keep an existing cluster from starting.
func (r Ranges) CheckClusters(used []netdump.Route) error {
	for _, u := range used {
		if !strings.HasPrefix(u.Link, LinkPrefix) {
			continue
		}
		if i := slices.IndexFunc(r.All(), u.Inside); i >= 0 {
			return advice.Errorf("another cluster on this host uses this cluster's addresses %s (link %s): stop it with `proa down "+
				"--data-dir DIR`, or delete this cluster (%s) and create it again",
				r.All()[i], u.Link, advice.Run("down --purge"))
		}
	}
	return nil
}

// enclaveLink matches the link to a cluster in namespaces.
var enclaveLink = regexp.MustCompile(`^p[0-9a-f]{5}_`)

// CheckUnclaimed returns an error if the host routes a part of the ranges to a cluster. It is for a cluster that has its own
// routing table, and so would start although its addresses lead from the host to that other one.
func CheckUnclaimed(ranges []netip.Prefix) error {
	if len(ranges) == 0 {
		return nil
	}
	routes, err := netdump.Routes(true)
	if err != nil {
		return err
	}
	return checkUnclaimed(ranges, routes)
}

func checkUnclaimed(ranges []netip.Prefix, routes []netdump.Route) error {
	for _, route := range routes {
		isOfCluster := strings.HasPrefix(route.Link, LinkPrefix) || enclaveLink.MatchString(route.Link)
		if i := slices.IndexFunc(ranges, route.To.Overlaps); i >= 0 && isOfCluster {
			return fmt.Errorf("addresses in %s lead to another cluster on this host", ranges[i])
		}
	}
	return nil
}
