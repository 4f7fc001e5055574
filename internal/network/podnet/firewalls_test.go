package podnet

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/packetfilter"
)

// Other firewalls on a host drop forwarded traffic and pod traffic to the node. With each firewall's rules, loaded
// before the cluster's and again while it runs, pods reach each other, the outside, and only those node ports that the
// cluster needs.
func TestPodsAlongsideOtherFirewalls(t *testing.T) {
	for _, f := range []struct {
		name, file string
		load, save []string
		input      bool // it drops packets to the node itself
	}{
		{"docker", "docker.iptables", []string{"iptables-nft-restore"}, []string{"iptables-nft-save"}, false},
		{"rules.v4", "policy-drop.iptables", []string{"iptables-nft-restore"}, []string{"iptables-nft-save"}, true},
		{"nftables.conf", "policy-drop.nft", []string{"nft", "-f", "-"}, []string{"nft", "list", "ruleset"}, true},
		{"docker on iptables-legacy", "docker.iptables", []string{"iptables-legacy-restore"}, []string{"iptables-legacy-save"}, false},
		{"legacy rules.v4", "policy-drop.iptables", []string{"iptables-legacy-restore"}, []string{"iptables-legacy-save"}, true},
	} {
		t.Run(f.name, func(t *testing.T) {
			rules, err := os.ReadFile("testdata/" + f.file)
			if err != nil {
				t.Fatal(err)
			}
			a, b := newHostPair(t, 1500) // b is the world outside
			command := func(stdin string, args ...string) (out string) {
				t.Helper()
				within(t, a.path, func() error {
					cmd := exec.Command(args[0], args[1:]...)
					cmd.Stdin = strings.NewReader(stdin)
					all, err := cmd.CombinedOutput()
					if out = string(all); err != nil {
						return fmt.Errorf("%s: %w\n%s", cmd, err, all)
					}
					return nil
				})
				return out
			}
			command(string(rules), f.load...)
			sync := func() { within(t, a.path, a.network.config.Filter.(*packetfilter.Filter).Sync) }
			sync()
			nsA, _ := a.pod(t, "pod-a")
			nsB, podB := a.pod(t, "pod-b")
			greeter(t, b.path, "192.0.2.2:80")
			node := a.network.NodeAddrs()[0].String()
			greeter(t, a.path, node+":6443")
			greeter(t, a.path, "192.0.2.1:6443") // the InternalIP may be the host's address
			greeter(t, a.path, node+":23")
			for _, again := range []bool{false, true} {
				if again {
					command(string(rules), f.load...)
					sync()
				}
				for _, addr := range []string{podB[0].String() + ":80", "192.0.2.2:80", node + ":6443", "192.0.2.1:6443"} {
					responses(t, nsA, addr)
				}
				responses(t, a.path, podB[0].String()+":80")

				timeout := time.Minute
				if f.input {
					timeout = 300 * time.Millisecond
				}
				err := netnstest.Inside(nsB, func() error { _, err := greetWithin(node+":23", timeout); return err })
				if (err != nil) != f.input {
					t.Errorf("a port of the node that the firewall protects: %v", err)
				}
			}
			if out := command("", f.save...); strings.Count(out, "proa-"+a.network.config.ClusterID) == 0 || strings.Contains(out, "incompatible") {
				t.Errorf("%v prints\n%s", f.save, out)
			}
			within(t, a.path, func() error { return packetfilter.Remove(a.network.config.ClusterID) })
			if out := command("", f.save...); strings.Contains(out, "proa") || strings.Contains(out, "0x1000") {
				t.Errorf("rules stay:\n%s", out)
			}
		})
	}
}

// Docker with ip6tables, on a host with the legacy binaries, also drops pods' IPv6 packets.
func TestPodsAlongsideLegacyIPv6Firewall(t *testing.T) {
	a, _ := newHostPair(t, 1500)
	within(t, a.path, func() error {
		out, err := exec.Command("ip6tables-legacy", "-P", "FORWARD", "DROP").CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return a.network.config.Filter.(*packetfilter.Filter).Sync()
	})
	nsA, _ := a.pod(t, "pod-a")
	_, podB := a.pod(t, "pod-b")
	greetFrom(t, nsA, netip.AddrPortFrom(podB[1], 80).String())
	within(t, a.path, func() error { return packetfilter.Remove(a.network.config.ClusterID) })
	within(t, a.path, func() error {
		out, err := exec.Command("ip6tables-legacy", "-S").CombinedOutput()
		if strings.Contains(string(out), "proa") {
			t.Errorf("rules stay:\n%s", out)
		}
		return err
	})
}

func responses(t *testing.T, from, addr string) {
	t.Helper()
	if err := netnstest.Inside(from, func() error { _, err := greet(addr); return err }); err != nil {
		t.Errorf("%s: %v", addr, err)
	}
}
