package floating

import (
	"net/netip"
	"strings"
	"testing"
)

func TestTheFloatingIPMustBeAFreeAddressOfASubnet(t *testing.T) {
	at := netip.MustParsePrefix
	all := []hostAddress{
		{Prefix: at("127.0.0.1/8")},
		{Prefix: at("192.0.2.1/24")},
		{Prefix: at("192.0.2.2/24")},
		{Prefix: at("192.0.2.50/32")},
		{Prefix: at("192.0.2.100/32"), floats: true},
		{Prefix: at("198.51.100.1/24")},
		{Prefix: at("2001:db8::5/64"), unstable: true},
		{Prefix: at("2001:db8::1/64")},
	}
	for _, c := range []struct{ floating, bind, want string }{
		{"192.0.2.100", "", "192.0.2.1/24"},
		{"192.0.2.101", "192.0.2.2", "192.0.2.2/24"},
		{"2001:db8::100", "", "2001:db8::1/64"},
		{"192.0.2.101", "198.51.100.1", "not in the subnet of --bind-address"},
		{"192.0.2.1", "", "permanent address"},
		{"192.0.2.50", "", "permanent address"},
		{"192.0.2.0", "", "reserved"},
		{"192.0.2.255", "", "reserved"},
		{"2001:db8::", "", "reserved"},
		{"203.0.113.1", "", "none of this host's subnets (192.0.2.0/24, 198.51.100.0/24, 2001:db8::/64)"},
	} {
		bind, _ := netip.ParseAddr(c.bind)
		own, held, err := chooseAddress(netip.MustParseAddr(c.floating), bind, all)
		got := own.String()
		if err != nil {
			got = err.Error()
		}
		if wantHeld := c.floating == "192.0.2.100"; !strings.Contains(got, c.want) || held != wantHeld {
			t.Errorf("%s: got %q, held: %t; want %q, held: %t", c.floating, got, held, c.want, wantHeld)
		}
	}
}

func TestMalformedReportsAreIgnored(t *testing.T) {
	const valid = `{"address": "192.0.2.100", "from": "192.0.2.1", "mac": [2, 0, 0, 0, 0, 1], "fitness": 1, "later": true}`
	for frame, want := range map[string]bool{
		valid:              true,
		valid + "\x00\x00": true,
		"":                 false,
		"{}":               false,
		valid[:40]:         false,
		strings.Replace(valid, `"192.0.2.1"`, `"2001:db8::1"`, 1): false,
	} {
		if _, got := parseReport([]byte(frame)); got != want {
			t.Errorf("%q is accepted: %t, want %t", frame, got, want)
		}
	}
}
