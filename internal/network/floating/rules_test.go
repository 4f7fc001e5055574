package floating

import (
	"errors"
	"log/slog"
	"net/netip"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter"
	"github.com/proa-project/proa/internal/sys/hosttest"
)

func TestTheFirewallGuardsTheAPIAsAtTheHostsOwnAddress(t *testing.T) {
	// Like firewalld's, this firewall accepts whatever has been translated.
	const firewall = `add table inet host; add chain inet host input { type filter hook input priority 0; policy drop; }
		add rule inet host input ct state established accept; add rule inet host input ct status dnat accept`
	hosttest.NeedProgram(t, "nft")
	n := netnstest.NewNode(t, 1)
	n.Serve(n.Path, "api", netnstest.NodeAddr+":6443")
	filter, err := packetfilter.New(packetfilter.Config{ClusterID: "test", CopyBans: true, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}

	c := Config{Address: netip.MustParseAddr("192.0.2.50"), APIPort: 6443, Pods: []netip.Prefix{netip.MustParsePrefix("10.42.0.0/24")}}
	c.Layout.ID = "test"
	exempt := nft.NewChange(nft.TableID{Family: nft.IPv4.Table, Name: "proa-exempt-test"})
	exempt.PutChain(nft.ExemptChain(nft.Rule{nft.SetMark(nft.ExemptMark)}))
	n.Within(n.Path, func() error {
		l, _, err := findLink(c.Address, netip.Addr{})
		return errors.Join(err, assign(l, c.Address, time.Hour), filter.Apply(rules{open: true}.compile(c, l), exempt))
	})

	for _, step := range []struct {
		script string
		open   bool
	}{{firewall, false}, {"add rule inet host input tcp dport 6443 accept", true}} {
		n.Within(n.Path, exec.Command("nft", step.script).Run)
		n.Within(n.Path, filter.Sync)
		for _, addr := range []string{netnstest.NodeAddr + ":6443", "192.0.2.50:6443"} {
			if err := netnstest.Try(n.Outside, addr, step.open); (err == nil) != step.open {
				t.Errorf("another host to %s: error %v, want success: %t", addr, err, step.open)
			}
		}
		for _, from := range []string{n.Path, n.Pods[0]} {
			if err := netnstest.Try(from, "192.0.2.50:6443", true); err != nil {
				t.Errorf("%s to the floating IP: %v", from, err)
			}
		}
	}
}

// flakyFilter fails its first change, and records which changes have a relay.
type flakyFilter struct{ relays []bool }

func (f *flakyFilter) Apply(changes ...*nft.Change) error {
	f.relays = append(f.relays, len(changes[0].Chains["unknown"].Rules) > 0)
	if len(f.relays) == 1 {
		return errors.New("no buffer space available")
	}
	return nil
}

func TestARejectedRelayIsTriedAgainAtTheNextMove(t *testing.T) {
	filter := &flakyFilter{}
	l := &Loop{
		config: Config{Address: address, Filter: filter, Log: slog.New(slog.DiscardHandler)},
		link:   link{name: "eth0", own: netip.MustParsePrefix("192.0.2.1/24")},
	}
	relaying := rules{open: true, relay: netip.MustParseAddr("192.0.2.2")}
	for _, r := range []rules{relaying, relaying, {open: true}, relaying} {
		if err := l.apply(r); err != nil {
			t.Fatal(err)
		}
	}
	if want := []bool{true, false, true}; !slices.Equal(filter.relays, want) {
		t.Errorf("the changes have a relay: %v, want %v", filter.relays, want)
	}
}
