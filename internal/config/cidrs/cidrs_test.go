package cidrs

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/network/netdump"
	"github.com/proa-project/proa/internal/network/nft"
)

func routesTo(pairs ...string) (all []netdump.Route) {
	for i := 0; i < len(pairs); i += 2 {
		all = append(all, netdump.Route{To: netip.MustParsePrefix(pairs[i]), Link: pairs[i+1]})
	}
	return all
}

func ranges(cluster, service string) (r Ranges) {
	r.Cluster, _ = netip.ParsePrefix(cluster)
	r.Service, _ = netip.ParsePrefix(service)
	return r
}

func TestChooseRanges(t *testing.T) {
	for _, c := range []struct {
		name   string
		want   Ranges
		routes []netdump.Route
		got    string // the ranges, or a part of the error
	}{
		{"usual", Ranges{}, nil, "10.42.0.0/16 10.43.0.0/16"},
		{"next pair", Ranges{}, routesTo("10.42.7.0/24", "eth0", "10.45.0.0/16", "eth0"), "10.46.0.0/16 10.47.0.0/16"},
		{"VPN with all of 10/8", Ranges{}, routesTo("10.0.0.0/8", "tun0"), "172.18.0.0/16 172.19.0.0/16"},
		{"VPN with half routes", Ranges{}, routesTo("0.0.0.0/1", "tun0", "128.0.0.0/1", "tun0"), "10.42.0.0/16 10.43.0.0/16"},
		{"VPN with all of IPv6", ranges("fd00::/56", ""), routesTo("8000::/1", "tun0", "fc00::/7", "tun0"), "fd00::/56 fd00:10:43::/112"},
		{"and docker", Ranges{}, routesTo("10.0.0.0/8", "tun0", "172.16.0.0/12", "docker0"), "100.64.0.0/16 100.65.0.0/16"},
		{"nothing free", Ranges{}, routesTo("10.0.0.0/8", "a", "172.16.0.0/12", "b", "100.64.0.0/10", "c", "198.18.0.0/15", "d"), "--cluster-cidr"},
		{"one named", ranges("10.42.0.0/16", ""), nil, "10.42.0.0/16 10.43.0.0/16"},
		{"both named, inside a VPN's", ranges("10.200.0.0/20", "10.200.16.0/24"), routesTo("10.0.0.0/8", "tun0"), "10.200.0.0/20 10.200.16.0/24"},
		{"named and in use", ranges("10.200.0.0/20", ""), routesTo("10.200.1.0/24", "tun0"), "over tun0"},
		{"overlap", ranges("10.200.0.0/16", "10.200.16.0/24"), nil, "overlap"},
		{"too small", ranges("10.200.0.0/25", ""), nil, "between /8 and /24"},
		{"IPv6", ranges("fd00::/56", ""), nil, "fd00::/56 fd00:10:43::/112"},
		{"services of IPv6 alone", ranges("", "fd00::/112"), routesTo("fd00:10:42::/64", "eth0"), "fd00:10:44::/56 fd00::/112"},
		{"services of another family", ranges("10.200.0.0/16", "fd00::/112"), nil, "no pod has an address of this family"},
		{"too large", ranges("fd00::/32", ""), nil, "between /48 and /64"},
		{"not the beginning", ranges("10.200.0.1/16", ""), nil, "begins at 10.200.0.0/16"},
	} {
		err := c.want.Validate()
		var got Ranges
		if err == nil {
			got, err = chooseRanges(c.want, c.routes)
		}
		text := got.Cluster.String() + " " + got.Service.String()
		if err != nil {
			text = err.Error()
		}
		if !strings.Contains(text, c.got) {
			t.Errorf("%s: %s, want %s", c.name, text, c.got)
		}
	}
}

func TestDualStackRanges(t *testing.T) {
	for _, c := range []struct{ cluster, service, got string }{
		{"10.42.0.0/16,fd00:10:42::/56", "", "10.42.0.0/16,fd00:10:42::/56 10.43.0.0/16,fd00:10:43::/112"},
		{"fd00::/56,10.44.0.0/16", "", "fd00::/56,10.44.0.0/16 fd00:10:43::/112,10.43.0.0/16"},
		{"", "fd00::/112,10.9.0.0/16", "fd00:10:42::/56,10.42.0.0/16 fd00::/112,10.9.0.0/16"},
		{"10.42.0.0/16,fd00:10:42::/56", "10.9.0.0/16", "10.42.0.0/16,fd00:10:42::/56 10.9.0.0/16"},
		{"10.42.0.0/16,10.44.0.0/16", "", "one IPv4 and one IPv6 CIDR"},
		{"10.42.0.0/16", "10.43.0.0/16,fd00::/112", "no pod has an address of this family"},
	} {
		r, err := Of(prefixes(c.cluster), prefixes(c.service))
		if err == nil {
			r, err = chooseRanges(r, nil)
		}
		got := Join(r.Clusters()) + " " + Join(r.Services())
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.got) {
			t.Errorf("%q with %q: %s, want %s", c.cluster, c.service, got, c.got)
		}
	}
}

func prefixes(text string) (all []netip.Prefix) {
	for one := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
		all = append(all, netip.MustParsePrefix(one))
	}
	return all
}

func TestChooseRangesAvoidsRangesOfStoppedClusters(t *testing.T) {
	stopped := []Ranges{{}, ranges("10.42.0.0/16", "10.43.0.0/16"), ranges("10.200.0.0/16", "10.45.0.0/20")}
	got, err := chooseRanges(Ranges{}, nil, stopped...)
	if want := ranges("10.46.0.0/16", "10.47.0.0/16"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v %v, want %v", got, err, want)
	}
	if got, err := chooseRanges(stopped[1], nil, stopped...); err != nil || !reflect.DeepEqual(got, stopped[1]) {
		t.Errorf("ranges that the user names: %v %v", got, err)
	}
}

func TestNodeBits(t *testing.T) {
	for _, c := range []struct {
		cluster    string
		pods, want int
	}{
		{"10.42.0.0/16", 0, 24}, {"10.42.0.0/16", 253, 24}, {"10.42.0.0/16", 254, 23}, {"10.42.0.0/16", 509, 23}, {"10.42.0.0/16", 510, 22},
		{"10.42.0.0/16", 1 << 30, 17}, {"10.42.0.0/23", 500, 24}, {"10.42.0.0/24", 500, 24}, {"fd00::/56", 1 << 30, 64},
	} {
		if got := NodeBits(netip.MustParsePrefix(c.cluster), c.pods); got != c.want {
			t.Errorf("%d pods in %s: /%d, want /%d", c.pods, c.cluster, got, c.want)
		}
	}
}

func TestRangesThatLeadToAClusterAreClaimed(t *testing.T) {
	routes := []netdump.Route{
		{To: netip.MustParsePrefix("10.42.0.0/16"), Link: "proa0123abcd"},
		{To: netip.MustParsePrefix("10.244.0.0/16"), Link: nft.PodLinkPrefix("0123abcd") + "0123abcd"},
		{To: netip.MustParsePrefix("10.0.0.0/8"), Link: "ppp0"},
	}
	for text, claimed := range map[string]bool{
		"10.42.0.0/16": true, "10.42.7.0/24": true, "10.32.0.0/12": true, "10.244.0.0/16": true, "10.43.0.0/16": false, "fd00::/56": false,
	} {
		if err := checkUnclaimed([]netip.Prefix{netip.MustParsePrefix(text)}, routes); (err != nil) != claimed {
			t.Errorf("%s: got %v, want an error: %t", text, err, claimed)
		}
	}
}
