package podnet

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter/firewall"
)

// newUnpublished is like newFirewalled, but the user has not published the port.
func newUnpublished(t *testing.T) *firewalled {
	w := newFirewalled(t)
	w.host.network.config.Published = nil
	w.host.setLinks(t, Links{})
	return w
}

// expectVerdict checks whether the client is served, and that firewall.Judge agrees with the kernel.
func (w *firewalled) expectVerdict(served bool, addr, when string) firewall.Judgement {
	w.Helper()
	w.expect(served, w.client.path, addr, when)
	j := firewall.Judge(w.filter.Inputs(), firewall.Attempt{Link: "wire", To: netip.MustParseAddrPort(addr), Protocol: "TCP"})
	if (j.Firewall == "") != served {
		w.Errorf("%s: got %+v, want it blocked: %v", when, j, !served)
	}
	return j
}

// eachFirewall loads a script's firewall alone and calls check, for iptables with each backend.
func (w *firewalled) eachFirewall(script string, check func(script string)) {
	w.Helper()
	const flush = "for t in 'inet filter' 'ip filter'; do nft add table $t; nft delete table $t; done; " +
		"printf '*filter\\n:INPUT ACCEPT\\n:FORWARD ACCEPT\\nCOMMIT\\n' | iptables-legacy-restore; "
	backends := []string{"iptables-nft"}
	if strings.HasPrefix(script, "iptables") {
		backends = append(backends, "iptables-legacy")
	}
	for _, backend := range backends {
		script := strings.NewReplacer("iptables-restore", backend+"-restore", "iptables -", backend+" -").Replace(script)
		w.change(flush + script)
		check(script)
	}
}

const (
	iptablesDrop = "iptables-restore testdata/policy-drop.iptables; "
	nftablesDrop = "nft -f testdata/policy-drop.nft; "
)

func TestTheDefaultOfAnInputChainClosesPorts(t *testing.T) {
	const (
		docker = "iptables-restore testdata/docker.iptables; "
		allow  = iptablesDrop + "iptables -A incoming "
		add    = nftablesDrop + "nft add rule inet filter input "
	)
	scripts := map[string]bool{
		iptablesDrop:                            false,
		allow + "-p tcp --dport 8080 -j ACCEPT": true,
		allow + "-p tcp --dport 80 -j ACCEPT":   false, // the pod's port is not the host's
		allow + "-p udp --dport 8080 -j ACCEPT": false,
		allow + "-s 192.0.2.0/24 -j ACCEPT":     true,
		allow + "-s 127.0.0.0/8 -j ACCEPT":      false,
		allow + "-i wi+ -j ACCEPT":              true,
		allow + "-i wir -j ACCEPT":              false,

		allow + "-m addrtype --dst-type LOCAL -j ACCEPT":    true,
		allow + "-m addrtype ! --dst-type LOCAL -j ACCEPT":  false,
		allow + "-m pkttype --pkt-type unicast -j ACCEPT":   true,
		allow + "-m pkttype --pkt-type broadcast -j ACCEPT": false,

		docker:                                 true, // it drops only forwarded packets, and the administrator has not asked for that
		docker + "iptables -A INPUT -j REJECT": false,
		docker + "iptables -A INPUT -p tcp --syn -j DROP":                           false,
		docker + "iptables -A INPUT -p tcp ! --syn -m state --state NEW -j DROP":    true,
		docker + "iptables -A INPUT -p tcp --tcp-flags ALL NONE -j DROP":            true,
		docker + "iptables -A INPUT -i other -j DROP":                               true,
		docker + "iptables -P INPUT DROP; iptables -P FORWARD ACCEPT":               false,
		docker + "iptables -P INPUT DROP; iptables -A INPUT -p tcp --syn -j ACCEPT": true,

		nftablesDrop:                                false,
		add + "tcp dport 8000-8080 accept":          true,
		add + "tcp dport 8080 return":               false,
		add + "meta pkttype multicast accept":       false,
		add + "fib daddr type local accept":         true,
		add + "ct status dnat accept":               false,
		add + "ip daddr 192.0.2.1 accept":           true,
		add + "meta nfproto ipv6 accept":            false,
		add + "tcp flags syn tcp dport 8080 accept": true,
	}
	w := newUnpublished(t)
	for script, served := range scripts {
		w.eachFirewall(script, func(script string) {
			if j := w.expectVerdict(served, "192.0.2.1:8080", script); j.Reason != "" {
				t.Errorf("%s: got the reason %q, want none", script, j.Reason)
			}
		})
	}
}

// Each firewall keeps the client from the host's own port 8081 with a rule that the model lacks.
func TestARuleThatCannotBeEvaluatedFailsClosedAndIsNamed(t *testing.T) {
	const (
		ports  = "-p tcp --dport 8080:8081 "
		allow  = "; iptables -A incoming " + ports + "-j ACCEPT"
		add    = iptablesDrop + "iptables -A incoming " + ports
		nested = iptablesDrop + "iptables -N some; "
	)
	nft := func(rules string) string {
		return nftablesDrop + "nft 'table inet filter { chain input { " + rules + "; }; }'"
	}
	scripts := []string{
		add + "-m mac --mac-source 02:00:00:00:00:99 -j ACCEPT",
		add + "--sport 20 -j ACCEPT",
		add + "-m ttl --ttl-gt 3 -j DROP" + allow,
		add + "-m ttl --ttl-gt 3 -j RETURN" + allow,
		add + "-m mark --mark 0/1 -j REJECT" + allow,
		nested + "iptables -A some -j ACCEPT; iptables -A incoming -m ttl --ttl-eq 3 -j some",
		nested + "iptables -A some -j DROP; iptables -A incoming -m ttl --ttl-gt 3 -j some" + allow,
		nested + "iptables -A incoming -m ttl --ttl-gt 3 -g some" + allow,
		nft("tcp dport { 8080, 8081 } meta ipsec exists accept"),
		nft("tcp dport { 8080, 8081 } iifgroup 7 accept"),
		nft("ip saddr . tcp dport { 192.0.2.2 . 8080, 192.0.2.2 . 8081 } drop; accept"),
		nft("tcp dport vmap { 22 : accept, * : drop }; accept"),
		nft("tcp dport 8080-8081 quota over 1 bytes drop; accept"),
	}
	w := newUnpublished(t)
	greeter(t, w.host.path, "192.0.2.1:8081")
	for _, script := range scripts {
		w.eachFirewall(script, func(script string) {
			w.expect(false, w.client.path, "192.0.2.1:8081", script)
			j := w.expectVerdict(false, "192.0.2.1:8080", script)
			if !strings.Contains(j.Reason, "cannot evaluate") {
				t.Errorf("%s: got the reason %q, want the rule", script, j.Reason)
			}

			// The kernel decides for a socket, so it may be open.
			socket := firewall.Attempt{Link: "wire", To: netip.MustParseAddrPort("192.0.2.1:8081"), Protocol: "TCP", Socket: true}
			if got := firewall.Judge(w.filter.Inputs(), socket); got.Firewall != "" || got.Reason != j.Reason {
				t.Errorf("%s: a socket gets %+v, want only the reason %q", script, got, j.Reason)
			}
		})
	}
}

func TestARuleThatCannotBeEvaluatedClosesNothingThatItCannotAffect(t *testing.T) {
	const add, allow = iptablesDrop + "iptables -A incoming ", "; iptables -A incoming -p tcp --dport 8080 -j ACCEPT"
	w := newUnpublished(t)
	for _, script := range []string{
		add + "-p tcp --dport 22 -m ttl --ttl-gt 3 -j DROP" + allow,
		add + "-p tcp --sport 67 --dport 68 -j DROP" + allow,
		add + "-p udp -m ttl --ttl-gt 3 -j RETURN" + allow,
		add + "-m ttl --ttl-eq 3 -j ACCEPT" + allow,
		add + "-m ttl --ttl-eq 3 -j MARK --set-mark 1" + allow,
		iptablesDrop + "iptables -N some; iptables -A some -m ttl --ttl-eq 3 -j RETURN; iptables -A incoming -j some" + allow,
	} {
		w.eachFirewall(script, func(script string) {
			if j := w.expectVerdict(true, "192.0.2.1:8080", script); j.Reason != "" {
				t.Errorf("%s: got the reason %q, want none", script, j.Reason)
			}
		})
	}
}

func TestTheRulesOfCommonSoftwareCloseNoPort(t *testing.T) {
	const ssh = "-A INPUT -p tcp --dport 22 -m conntrack --ctstate NEW -m recent "
	w := newUnpublished(t)
	for name, rules := range map[string]string{
		"a rate limit for SSH": "-N limit; -A limit -m limit --limit 3/min -j LOG; -A limit -j REJECT; " +
			ssh + "--set; " + ssh + "--update --seconds 30 --hitcount 6 -j limit",
		"Tailscale": "-N ts; -A INPUT -j ts; -A ts -s 100.115.92.0/23 ! -i tailscale0 -j RETURN; " +
			"-A ts -s 100.64.0.0/10 ! -i tailscale0 -j DROP; -A ts -i tailscale0 -j ACCEPT",
		"Docker Swarm": "-A INPUT -p udp --dport 4789 -m policy --dir in --pol none -j DROP",
		"a kubelet":    "-A INPUT ! -s 127.0.0.0/8 -d 127.0.0.0/8 -m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT -j DROP",
	} {
		w.eachFirewall("iptables "+strings.ReplaceAll(rules, ";", "; iptables"), func(string) {
			if j := w.expectVerdict(true, "192.0.2.1:8080", name); j.Reason != "" {
				t.Errorf("%s: got the reason %q, want none", name, j.Reason)
			}
		})
	}
}

func TestTheRemedyOpensABlockedPort(t *testing.T) {
	for load, addr := range map[string]string{
		"iptables -P INPUT DROP": "192.0.2.1:8080",
		"ip6tables -P INPUT DROP; ip6tables -A INPUT -p icmpv6 -j ACCEPT": "[2001:db8::1]:8080",
		"iptables-legacy -P INPUT DROP":                                   "192.0.2.1:8080",
		"nft -f testdata/policy-drop.nft":                                 "192.0.2.1:8080",
	} {
		t.Run("", func(t *testing.T) {
			w := newUnpublished(t)
			w.change(load)
			remedy := w.expectVerdict(false, addr, load).Remedy
			w.change(remedy)
			w.expectVerdict(true, addr, remedy)
		})
	}
}

func TestTheDefaultSparesTheClusterAndItsHostsGuests(t *testing.T) {
	const addr = "192.0.2.1:8080"
	w := newUnpublished(t)
	w.change("nft -f testdata/policy-drop.nft")
	w.expect(false, w.client.path, addr, "a neighbor")
	w.expect(true, w.host.path, addr, "the host")
	w.expect(true, w.pod, addr, "a pod")

	w.host.setLinks(t, Links{Guests: []string{"wire"}})
	w.expect(true, w.client.path, addr, "a guest")
	w.host.setLinks(t, Links{Admitted: []string{"wire"}})
	w.expect(false, w.client.path, addr, "a host behind a routed link")
	w.host.sync(t, w.client.peer)
	w.expect(true, w.client.path, addr, "another node")
}

func TestOtherNodesPodsReachOnlyTheOpenPortsOfAHost(t *testing.T) {
	w := newUnpublished(t)
	w.host.sync(t, w.client.peer)
	w.client.sync(t, w.host.peer)
	remote, _ := w.client.pod(t, "remote")
	addr := netip.AddrPortFrom(w.host.network.NodeAddrs()[0], 2222).String()
	greeter(t, w.host.path, addr)

	w.change("nft -f testdata/policy-drop.nft")
	w.expect(true, remote, w.podAddrs[0].String()+":80", "a pod")
	w.expect(false, remote, addr, "a closed port")
	w.change("nft add rule inet filter input tcp dport 2222 accept")
	w.expect(true, remote, addr, "an open port")
}

func TestAPublishedPortGetsEveryDatagramOfAFlowWithoutReplies(t *testing.T) {
	w := newUnpublished(t)
	ns, _ := w.host.pod(t, "udp", HostPort{Protocol: "udp", HostPort: 9001, ContainerPort: 9000})
	w.host.network.config.Published = []HostPort{{Protocol: "udp", HostPort: 9001}}
	w.host.setLinks(t, Links{})
	w.change("nft -f testdata/policy-drop.nft")

	server, client := newInbox(t, ns), inbox{t: t}
	within(t, w.client.path, func() (err error) {
		client.conn, err = net.ListenPacket("udp", ":0")
		return err
	})
	t.Cleanup(func() { _ = client.conn.Close() })
	for _, text := range []string{"first", "second"} {
		client.send(netip.MustParseAddrPort("192.0.2.1:9001"), text)
		server.expect(text)
	}
}

// serviceRules stands in for the table of package proxy.
func (w *firewalled) serviceRules(rules string) {
	w.Helper()
	w.change("nft 'table ip proa-svc-test { " + rules + "; }'")
}

func TestAServiceWithAnEndpointOutsideThePodNetworkIsJudgedByItsOwnPort(t *testing.T) {
	for name, endpoint := range map[string]string{"on this host": "192.0.2.1:9100", "on another": "192.0.2.2:80"} {
		t.Run(name, func(t *testing.T) {
			w := newUnpublished(t)
			greeter(t, w.host.path, "192.0.2.1:9100")
			w.change(nftablesDrop)
			w.serviceRules(fmt.Sprintf(`chain in { type nat hook prerouting priority dstnat;
					tcp dport 30080 meta mark set %#x dnat to %s; };
				chain out { type nat hook postrouting priority srcnat; ct status dnat masquerade; }`, nft.ExposedMark, endpoint))

			w.expectVerdict(false, "192.0.2.1:30080", "by default")
			w.change("nft add rule inet filter input tcp dport 30080 accept")
			responses(t, w.client.path, "192.0.2.1:30080")
			w.expect(false, w.client.path, "192.0.2.1:9100", "the endpoint's own port")
		})
	}
}

func TestTheHostReachesServicesThroughADefaultDropOfItsOutput(t *testing.T) {
	w := newUnpublished(t)
	service := w.host.network.config.Subnets[0].Service.Addr().Next().String()
	w.serviceRules(fmt.Sprintf(`chain out { type nat hook output priority -100;
		ip daddr %s tcp dport 1 dnat to %s:80; ip daddr %[1]s tcp dport 2 dnat to 192.0.2.2:80; };
		chain post { type nat hook postrouting priority srcnat; ct status dnat masquerade; }`, service, w.podAddrs[0]))
	w.change("nft 'table inet filter { chain output { type filter hook output priority 0; policy drop; }; }'")

	responses(t, w.host.path, service+":1")
	responses(t, w.host.path, service+":2")
	w.expect(false, w.host.path, "192.0.2.2:80", "another host's own address")
}

func TestOnlyTheClusterReachesAServicesEndpointOnTheHost(t *testing.T) {
	w := newUnpublished(t)
	own, inCluster := "192.0.2.1:9100", netip.AddrPortFrom(w.host.network.NodeAddrs()[0], 9100).String()
	greeter(t, w.host.path, own)
	greeter(t, w.host.path, inCluster)
	w.change(nftablesDrop)
	w.serviceRules(fmt.Sprintf("chain in { type filter hook input priority %d; tcp dport 9100 meta mark set meta mark | %#x; }",
		nft.InboundPriority, uint32(nft.EndpointMark)))
	w.expect(false, w.client.path, own, "a neighbor")

	w.host.sync(t, w.client.peer)
	w.client.sync(t, w.host.peer)
	remote, _ := w.client.pod(t, "remote")
	w.expect(true, w.client.path, own, "another node")
	w.expect(true, remote, inCluster, "a pod of another node")
}
