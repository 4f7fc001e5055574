package floating

import (
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// A restored cluster that has grown to several servers must not send its clients to the original.
func TestAddressIsUsableOnlyOnAServerOfThisCluster(t *testing.T) {
	address := netip.MustParseAddr("192.0.2.100")
	own := netip.MustParsePrefix("192.0.2.1/24")
	server := netip.MustParseAddr("192.0.2.2")
	original := netip.MustParseAddr("192.0.2.9")
	for name, c := range map[string]struct {
		holder   mac
		reporter netip.Addr
		usable   bool
	}{
		"a server":                   {holder: mac{2}, usable: true},
		"a server's other interface": {holder: mac{3}, reporter: server, usable: true},
		"another machine":            {holder: mac{9}},
		"the original cluster":       {holder: mac{9}, reporter: original},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &Loop{config: Config{Log: slog.New(slog.DiscardHandler)}, decider: newDecider(address), link: link{own: own}}
			o := observation{own: own.Addr(), mac: mac{1}, servers: []netip.Addr{server}, fitness: Serving}
			o.responses = []response{{server, mac{2}}, {address, c.holder}}
			if c.reporter.IsValid() {
				o.reports = []report{{From: c.reporter, MAC: mac{7}, Fitness: Serving, Holds: true}}
			}

			for range 2 * overlap / tick {
				o.now = <-time.After(tick)
				l.decider.step(o)
				l.publish(nil)
			}
			if status := l.Status(); status.Usable() != c.usable {
				t.Errorf("on %s: got %+v, want usable: %t", name, status, c.usable)
			}
		})
	}
}
