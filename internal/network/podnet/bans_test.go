package podnet

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/packetfilter"
	"github.com/proa-project/proa/internal/sys/hosttest"
)

// firewalled is a host with a pod at the published host port 8080, and a client at 192.0.2.2 and 2001:db8::2.
type firewalled struct {
	*testing.T
	host, client *testHost
	filter       *packetfilter.Filter
	pod          string
	podAddrs     []netip.Addr
}

func newFirewalled(t *testing.T) *firewalled {
	t.Helper()
	hosttest.NeedRoot(t)
	for _, program := range []string{"nft", "iptables-nft", "iptables-legacy"} {
		hosttest.NeedProgram(t, program)
	}

	w := &firewalled{T: t}
	w.host, w.client = newHostPair(t, 1500)
	w.filter = w.host.network.config.Filter.(*packetfilter.Filter)
	w.pod, w.podAddrs = w.host.pod(t, "pod", HostPort{Protocol: "tcp", HostPort: 8080, ContainerPort: 80})
	w.host.network.config.Published = []HostPort{{Protocol: "tcp", HostPort: 8080}}
	w.host.setLinks(t, Links{})
	greeter(t, w.client.path, "192.0.2.2:80")
	return w
}

func (w *firewalled) shell(path, script string) string {
	w.Helper()
	out, err := exec.Command("nsenter", "--net="+path, "sh", "-ec", script).CombinedOutput()
	if err != nil {
		w.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// change runs a script on the host, and lets proa react.
func (w *firewalled) change(script string) {
	w.Helper()
	w.shell(w.host.path, script)
	within(w.T, w.host.path, w.filter.Sync)
}

func (w *firewalled) expect(served bool, from, addr, when string) {
	w.Helper()
	timeout := map[bool]time.Duration{true: time.Minute, false: 50 * time.Millisecond}[served]
	err := netnstest.Inside(from, func() error {
		c, err := net.DialTimeout("tcp", addr, timeout)
		if err != nil {
			return err
		}
		return c.Close()
	})
	if (err == nil) != served {
		w.Errorf("%s: connecting to %s: error %v, want success: %v", when, addr, err, served)
	}
}

// try loads a firewall that drops by default, and checks whether the client is still served after each change.
func (w *firewalled) try(load, addr string, served map[string]bool) {
	w.Helper()
	for script, want := range served {
		w.change(load)
		w.expect(true, w.client.path, addr, "before "+script)
		w.change(script)
		w.expect(want, w.client.path, addr, script)
		w.expect(true, w.host.path, w.podAddrs[0].String()+":80", script)
	}
}

func TestExplicitDropsOfIptablesWin(t *testing.T) {
	const (
		jail    = "-N f2b; -A f2b -s 192.0.2.9 -j REJECT; -A f2b -s 192.0.2.2 -j REJECT; -A f2b -j RETURN; -I INPUT -p tcp -m multiport"
		logDrop = "-N LOGDROP; -A LOGDROP -j LOG; -A LOGDROP -j DROP; "
		admins  = "-N admins; -A admins -s 192.0.2.2 -j ACCEPT; -A INPUT -m ttl --ttl-gt 3 -j admins; "
		add     = "-A incoming "
	)
	firewalls := map[string]map[string]bool{
		"policy-drop": {
			add + "-s 192.0.2.2 -j DROP":                                              false,
			add + "-s 192.0.2.3 -j DROP":                                              true,
			add + "-i wi+ -s 192.0.0.0/22 -j DROP":                                    false,
			add + "-i other -s 192.0.2.2 -j DROP":                                     true,
			add + "-d 192.0.2.1 -p tcp --dport 8080 -j DROP":                          false,
			add + "-p tcp --dport 80 -j DROP":                                         true, // the pod's port is not the host's
			add + "-p udp --dport 8080 -j DROP":                                       true,
			add + "-p tcp --dport 8080 -m ttl --ttl-eq 3 -j DROP":                     false, // it cannot be evaluated
			add + "-s 192.0.2.0/24 -j ACCEPT; " + add + "-p tcp --dport 8080 -j DROP": true,
			"-A routed -s 192.0.2.2 -j DROP":                                          false,
			"-A FORWARD -j REJECT":                                                    true,
			jail + " --dports 22,8000:8090 -j f2b":                                    false,
			jail + " --dports 22,80 -j f2b":                                           true,
		},
		"docker": {
			"-I DOCKER-USER -s 192.0.2.2 -j DROP":                                       false,
			"-I DOCKER-USER -i wire -j DROP":                                            false,
			"-I DOCKER-USER -j DROP; -I DOCKER-USER -s 192.0.2.9 -j RETURN":             false,
			"-A FORWARD -s 192.0.2.2 -j DROP":                                           false,
			"-A FORWARD -p tcp -j REJECT --reject-with tcp-reset; -A FORWARD -j REJECT": true,
			"-A INPUT -m state --state NEW ! -s 10.0.0.0/8 -j DROP":                     false,
			admins + "-A INPUT -p tcp --dport 8080 -j DROP":                             false, // it cannot be evaluated
			logDrop + "-A INPUT -s 192.0.2.2 -m ttl --ttl-eq 3 -j LOGDROP":              false, // it cannot be evaluated
			logDrop + "-A FORWARD -j LOGDROP":                                           true,
			logDrop + "-A FORWARD -s 192.0.2.2 -j LOGDROP; -A FORWARD -j LOGDROP":       false,
		},
	}
	for _, backend := range []string{"nft", "legacy"} {
		t.Run(backend, func(t *testing.T) {
			w, tool := newFirewalled(t), "iptables-"+backend
			for name, changes := range firewalls {
				scripts := map[string]bool{}
				for arguments, served := range changes {
					scripts[tool+" "+strings.ReplaceAll(arguments, ";", "; "+tool)] = served
				}
				w.try(fmt.Sprintf("%s-restore testdata/%s.iptables", tool, name), "192.0.2.1:8080", scripts)
			}

			tool = "ip6tables-" + backend
			w.try(tool+"-restore testdata/docker.iptables", "[2001:db8::1]:8080", map[string]bool{
				tool + " -A INPUT -s 2001:db8::/64 -j DROP": false,
				tool + " -A FORWARD -s 2001:db8::2 -j DROP": false,
			})
		})
	}
}

func TestExplicitDropsOfNftablesWin(t *testing.T) {
	w := newFirewalled(t)
	add := func(rule string) string { return "nft 'add rule inet filter " + rule + "'" }
	const load = "nft -f testdata/policy-drop.nft"
	w.try(load, "192.0.2.1:8080", map[string]bool{
		add("forward ip saddr 192.0.2.2 drop"):                                      false,
		add("forward meta l4proto tcp ct original proto-dst 8080 drop"):             false,
		add("forward ip saddr vmap { 192.0.2.2 : drop }"):                           false,
		add("forward counter log reject"):                                           true,
		add("forward ct state new drop"):                                            true,
		add("input tcp dport { 80, 8080 } ip saddr { 192.0.2.2, 10.0.0.9 } reject"): false,
		add("input ip saddr { 10.0.0.0/8, 192.0.2.0-192.0.2.2 } drop"):              false,
		add("input ip saddr { 192.0.2.0/31, 192.0.2.3-255.255.255.255 } drop"):      true,
		add("input ip saddr 192.0.2.2 ip daddr 192.0.2.1 drop"):                     false,
		add("input ip saddr vmap { 192.0.2.2 : drop, 192.0.2.3 : accept }"):         false,
		add("input ip saddr . tcp dport { 192.0.2.3 . 8080 } drop"):                 false, // it cannot be evaluated
		add("input iifname wire tcp dport != 22 drop"):                              false,
		add("input tcp dport 8000-8080 drop"):                                       false,
		add("input tcp dport > 8080 drop"):                                          true,
		add("input ip6 saddr 2001:db8::2 drop"):                                     true,
		add("input reject"):                                                         true,
	})
	w.try(load+"; "+add("input meta l4proto ipv6-icmp accept"), "[2001:db8::1]:8080", map[string]bool{
		add("input ip6 saddr { 2001:db8::2, 2001:db8::9 } drop"): false,
		add("input ip saddr 192.0.2.2 drop"):                     true,
	})
}

func TestBansFollowAnIPSet(t *testing.T) {
	w := newFirewalled(t)
	for _, tool := range []string{"iptables-nft", "iptables-legacy"} {
		for kind, client := range map[string]*netlink.IPSetEntry{
			"hash:ip": {IP: net.IP{192, 0, 2, 2}}, "hash:net": {IP: net.IP{192, 0, 2, 0}, CIDR: 24},
		} {
			set := tool + "-" + kind
			edit := func(do func(string, *netlink.IPSetEntry) error, entry *netlink.IPSetEntry, served bool) {
				t.Helper()
				within(t, w.host.path, func() error { return do(set, entry) })
				within(t, w.host.path, w.filter.Sync)
				w.expect(served, w.client.path, "192.0.2.1:8080", set)
			}
			within(t, w.host.path, func() error { return netlink.IpsetCreate(set, kind, netlink.IpsetCreateOptions{}) })
			w.change(tool + " -A INPUT -m set --match-set " + set + " src -j DROP")
			edit(netlink.IpsetAdd, &netlink.IPSetEntry{IP: net.IP{198, 51, 100, 1}}, true)
			edit(netlink.IpsetAdd, &netlink.IPSetEntry{IP: net.IP{198, 51, 100, 3}}, true)
			edit(netlink.IpsetAdd, client, false)
			edit(netlink.IpsetDel, client, true)

			w.change(tool + " -A INPUT -m set ! --match-set " + set + " src -j DROP")
			edit(netlink.IpsetAdd, &netlink.IPSetEntry{IP: net.IP{198, 51, 100, 5}}, false)
			w.change(tool + " -F")
		}
	}
}

func TestBansStayWhileIptablesFails(t *testing.T) {
	w, dir := newFirewalled(t), t.TempDir()
	w.change("iptables-legacy -A INPUT -s 192.0.2.2 -j DROP")
	if err := os.WriteFile(filepath.Join(dir, "iptables-legacy"), []byte("#!/bin/sh\nexit 4\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))

	if netnstest.Inside(w.host.path, w.filter.Sync) == nil {
		t.Error("the failure is not reported")
	}
	w.expect(false, w.client.path, "192.0.2.1:8080", "after the failure")
}

func TestAFirewallStaysClosedToANeighborWithARouteToPods(t *testing.T) {
	w := newFirewalled(t)
	w.host.setLinks(t, Links{Admitted: []string{"wire"}})
	pod := w.podAddrs[0].String()
	w.shell(w.client.path, "ip route add "+pod+" via 192.0.2.1")
	w.expect(true, w.client.path, pod+":80", "without a firewall")
	w.change("nft -f testdata/policy-drop.nft")
	w.expect(false, w.client.path, pod+":80", "with a firewall")
}

func TestTunnelsPassADefaultDrop(t *testing.T) {
	w := newFirewalled(t)
	w.host.sync(t, w.client.peer)
	w.client.sync(t, w.host.peer)
	w.change("nft -f testdata/policy-drop.nft; nft add rule inet filter input iifname wire drop")
	remote, _ := w.client.pod(t, "remote")
	w.expect(true, remote, w.podAddrs[0].String()+":80", "from another node")
	w.expect(true, remote, w.podAddrs[0].String()+":80", "in an established tunnel")
	w.change("nft insert rule inet filter input tcp dport 80 drop")
	w.expect(true, remote, w.podAddrs[0].String()+":80", "with a ban of the host's port 80")
}

func TestClustersShareAFirewallAndCanLeaveItUntouched(t *testing.T) {
	for _, tool := range []string{"iptables-nft", "iptables-legacy"} {
		t.Run(tool, func(t *testing.T) {
			w := newFirewalled(t)
			id := w.host.network.config.ClusterID
			sync := func(id string, leave bool) string {
				filter, err := packetfilter.New(packetfilter.Config{ClusterID: id, LeaveFirewalls: leave, Log: slog.New(slog.DiscardHandler)})
				if err != nil {
					t.Fatal(err)
				}
				within(t, w.host.path, filter.Sync)
				return w.shell(w.host.path, tool+" -S")
			}
			original := w.shell(w.host.path, tool+" -P FORWARD DROP; "+tool+" -A FORWARD -s 192.0.2.2 -j DROP; "+tool+" -S")

			w.change(tool + " -I FORWARD -m mark --mark 0x1000/0x1000 -m comment --comment proa-" + id + " -j ACCEPT")
			w.expect(false, w.client.path, "192.0.2.1:8080", "with the rule of an earlier release")

			shared := sync("other", false)
			w.shell(w.host.path, tool+"-save | "+tool+"-restore")
			if again := sync(id, false); again != shared || strings.Count(shared, "proa-") != 4 {
				t.Errorf("want two stable rules per cluster, got\n%s\nand then\n%s", shared, again)
			}

			sync("other", true)
			if got := sync(id, true); got != original {
				t.Errorf("got\n%s\nwant\n%s", got, original)
			}
		})
	}
}
