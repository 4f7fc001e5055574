package podnet

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/sys/advice"
)

// Ranges are a cluster's pod and Service CIDRs. SecondCluster and SecondService belong to the secondary IP family, and
// are zero in a single-stack cluster.
type Ranges struct {
	Cluster       netip.Prefix `json:"cluster"` // the CIDR from which all nodes get their pod CIDRs
	Service       netip.Prefix `json:"service"`
	SecondCluster netip.Prefix `json:"secondCluster,omitzero"`
	SecondService netip.Prefix `json:"secondService,omitzero"`
	// Added are additional cluster CIDRs, of either IP family.
	Added []netip.Prefix `json:"added,omitempty"`
}

// RangesOf builds Ranges from the flag values. Each may be empty, or list one CIDR per IP family, primary first.
func RangesOf(cluster, service []netip.Prefix) (r Ranges, err error) {
	for _, f := range []struct {
		flag          string
		values        []netip.Prefix
		first, second *netip.Prefix
	}{{"--cluster-cidr", cluster, &r.Cluster, &r.SecondCluster}, {"--service-cidr", service, &r.Service, &r.SecondService}} {
		if len(f.values) > 2 || len(f.values) == 2 && f.values[0].Addr().Is4() == f.values[1].Addr().Is4() {
			return Ranges{}, fmt.Errorf("%s %s: must be one CIDR, or one IPv4 and one IPv6 CIDR", f.flag, Join(f.values))
		}
		for i, v := range f.values {
			*[]*netip.Prefix{f.first, f.second}[i] = v
		}
	}
	return r, r.Validate()
}

// Join formats the ranges as a comma-separated flag value.
func Join(ranges []netip.Prefix) string {
	texts := make([]string, len(ranges))
	for i, r := range ranges {
		texts[i] = r.String()
	}
	return strings.Join(texts, ",")
}

// Clusters returns the initial cluster CIDR of each IP family, starting with the primary family.
func (r Ranges) Clusters() []netip.Prefix { return valid(r.Cluster, r.SecondCluster) }

// Services returns the Service CIDRs, the primary one first.
func (r Ranges) Services() []netip.Prefix { return valid(r.Service, r.SecondService) }

// All returns all ranges.
func (r Ranges) All() []netip.Prefix { return append(r.Pods(), r.Services()...) }

func valid(ranges ...netip.Prefix) []netip.Prefix {
	return slices.DeleteFunc(ranges, func(p netip.Prefix) bool { return !p.IsValid() })
}

// InFamily returns the range in the IP family of the given address, or the zero value if there is none.
func InFamily(ranges []netip.Prefix, a netip.Addr) netip.Prefix {
	if i := slices.IndexFunc(ranges, func(p netip.Prefix) bool { return p.Addr().Is4() == a.Is4() }); i >= 0 {
		return ranges[i]
	}
	return netip.Prefix{}
}

// NodeBits returns the prefix length of a node's pod CIDR that fits the given number of pods. The CIDR is at least the
// default size and at most half of an IPv4 cluster range.
func NodeBits(cluster netip.Prefix, pods int) int {
	bits := usualNodeBits(cluster)
	for bits > cluster.Bits()+1 && PodsIn(netip.PrefixFrom(cluster.Addr(), bits)) < pods {
		bits--
	}
	return bits
}

func usualNodeBits(cluster netip.Prefix) int {
	if cluster.Addr().Is4() {
		return 24
	}
	return 64
}

// PodsIn returns the number of pod addresses in a node's pod CIDR. The first two addresses and the last are reserved.
func PodsIn(share netip.Prefix) int {
	return 1<<min(32, share.Addr().BitLen()-share.Bits()) - 3
}

// sizes returns the minimum and maximum prefix length for a cluster CIDR or a Service CIDR. A cluster CIDR may contain
// the pod CIDRs of at most 2^16 nodes. A Service CIDR must have room for the built-in Services, including DNS at the
// tenth address.
func sizes(r netip.Prefix, service bool) (from, to int) {
	switch {
	case r.Addr().Is4() && service:
		return 8, 28
	case r.Addr().Is4():
		return 8, usualNodeBits(r)
	case service:
		return 64, 124
	}
	return 48, usualNodeBits(r)
}

// Validate returns an error that names the flag with an unusable value. Unset ranges are skipped.
func (r Ranges) Validate() error {
	for _, p := range r.Clusters() {
		if err := validate("--cluster-cidr", p, false); err != nil {
			return err
		}
		if s := InFamily(r.Services(), p.Addr()); s.IsValid() && s.Overlaps(p) {
			return fmt.Errorf("--cluster-cidr %s and --service-cidr %s overlap", p, s)
		}
	}
	for _, p := range r.Services() {
		if err := validate("--service-cidr", p, true); err != nil {
			return err
		}
		if r.Cluster.IsValid() && !InFamily(r.Clusters(), p.Addr()).IsValid() {
			return fmt.Errorf("--service-cidr %s: no pod has an address of this family: add a CIDR of that family to --cluster-cidr", p)
		}
	}
	return nil
}

func validate(flag string, r netip.Prefix, service bool) error {
	if from, to := sizes(r, service); r.Bits() < from || r.Bits() > to {
		return fmt.Errorf("%s %s: the prefix length must be between /%d and /%d", flag, r, from, to)
	}
	if r != r.Masked() {
		return fmt.Errorf("%s %s: the range begins at %s", flag, r, r.Masked())
	}
	return nil
}

// route is an entry in one of the host's routing tables.
type route struct {
	to   netip.Prefix
	link string
}

// isDefault reports whether the route is broad enough to act as a default route, such as a VPN's 0.0.0.0/1 and
// 128.0.0.0/1. Such a route does not indicate that its addresses are in use.
func (u route) isDefault() bool { return u.to.Bits() < 8 || u.to.Addr().Is6() && u.to.Bits() == 8 }

// inside reports whether the route's destination lies within the given cluster CIDR, which is a conflict. A broader
// route, such as a VPN's 10.0.0.0/8, is not a conflict, because it keeps working for addresses outside the cluster.
func (u route) inside(own netip.Prefix) bool { return own.Overlaps(u.to) && u.to.Bits() >= own.Bits() }

// routes returns the host's routes from all routing tables, since VPNs often use a dedicated one.
func routes(ipv6 bool) ([]route, error) {
	var list []netlink.Route
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		if family == netlink.FAMILY_V6 && !ipv6 {
			continue
		}
		some, err := netdump.Consistent(func() ([]netlink.Route, error) {
			return netlink.RouteListFiltered(family, &netlink.Route{Table: unix.RT_TABLE_UNSPEC}, netlink.RT_FILTER_TABLE)
		})
		if err != nil {
			return nil, fmt.Errorf("list routes: %w", err)
		}
		list = append(list, some...)
	}
	names := map[int]string{}
	links, err := netdump.Consistent(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	for _, l := range links {
		names[l.Attrs().Index] = l.Attrs().Name
	}
	var all []route
	for _, r := range list {
		if r.Dst == nil {
			continue
		}
		addr, ok := netip.AddrFromSlice(r.Dst.IP)
		ones, _ := r.Dst.Mask.Size()
		if ok && ones > 0 {
			all = append(all, route{netip.PrefixFrom(addr.Unmap(), ones), names[r.LinkIndex]})
		}
	}
	return all, nil
}

// ChooseRanges fills in the unset ranges with CIDRs that the host has no route to, which avoids conflicts with running
// clusters, VPNs and container runtimes. It also avoids the given ranges of other clusters, which have no routes while
// they are stopped.
func ChooseRanges(want Ranges, others ...Ranges) (Ranges, error) {
	if err := want.Validate(); err != nil {
		return Ranges{}, err
	}
	if want.hasIPv6() {
		if err := CheckIPv6(); err != nil {
			return Ranges{}, err
		}
	}
	used, err := routes(want.hasIPv6())
	if err != nil {
		return Ranges{}, err
	}
	return chooseRanges(want, used, others...)
}

func (r Ranges) hasIPv6() bool {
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
func chooseRanges(want Ranges, used []route, others ...Ranges) (Ranges, error) {
	families := want.Clusters()
	if len(families) == 0 {
		families = want.Services()
	}
	if len(families) == 0 {
		families = []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0)}
	}
	taken := func(p netip.Prefix) bool {
		return slices.ContainsFunc(used, func(u route) bool { return !u.isDefault() && u.to.Overlaps(p) }) ||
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
	r, err := RangesOf(clusters, services)
	if err != nil {
		return Ranges{}, err
	}
	if err := r.check("", used); err != nil {
		return r, err
	}
	for _, own := range r.All() {
		if i := slices.IndexFunc(used, func(u route) bool { return u.inside(own) }); i >= 0 {
			return r, fmt.Errorf("the host has a route to %s over %s, inside the range %s: remove the route, or choose other ranges (--cluster-cidr, --service-cidr)", used[i].to, used[i].link, own)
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
	return choice{}, errors.New("the host has routes to all private address ranges: choose unused ranges with --cluster-cidr and --service-cidr")
}

func slash16(block netip.Addr, second byte) netip.Prefix {
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{block.As4()[0], second, 0, 0}), 16)
}

// unique returns the IPv6 unique local prefix (RFC 4193) fd00:10:<n>::/<bits>.
func unique(n, bits int) netip.Prefix {
	return netip.PrefixFrom(netip.MustParseAddr(fmt.Sprintf("fd00:10:%d::", n)), bits)
}

// Check returns an error if another cluster on this host uses the ranges. It ignores conflicts with routes of other
// software, which should not keep an existing cluster from starting. Network.Problem reports those conflicts.
func (r Ranges) Check(clusterID string) error {
	used, err := routes(r.hasIPv6())
	if err != nil {
		return err
	}
	return r.check(clusterID, used)
}

func (r Ranges) check(clusterID string, used []route) error {
	for _, u := range used {
		if !strings.HasPrefix(u.link, nodeLinkPrefix) || clusterID != "" && isOwnLink(clusterID, u.link) {
			continue
		}
		if i := slices.IndexFunc(r.All(), u.inside); i >= 0 {
			return advice.Errorf("another cluster on this host uses this cluster's addresses %s (link %s): stop it with `proa down --data-dir DIR`, or delete this cluster (%s) and create it again",
				r.All()[i], u.link, advice.Run("down --purge"))
		}
	}
	return nil
}
