package failover

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/proa-project/proa/test/lib/harness"
	"github.com/proa-project/proa/test/lib/site"
)

// usesAPI checks that the agent reaches the API at an address, with a kubeconfig that a server prints.
func (s *scene) usesAPI(server *site.Host, addr string) {
	s.Helper()
	url := "https://" + netip.AddrPortFrom(netip.MustParseAddr(addr), 6443).String()
	s.Must(server, "sh -c 'proa kubeconfig --admin >remote.yaml'")
	s.Must(s.Agent, "kubectl --kubeconfig remote.yaml config view --minify", url)
	s.Retry(s.Agent, "kubectl --kubeconfig remote.yaml --request-timeout 3s --tls-server-name "+addr+" get nodes")
	s.Must(server, "proa token create", "--server "+url)
}

func (s *scene) expectNoTrace(addr string, hosts ...*site.Host) {
	s.Helper()
	for _, h := range hosts {
		if out := s.Must(h, "sh -c 'ip address; nft list ruleset'"); strings.Contains(out, addr) {
			s.Errorf("%s still has %s in its addresses or rules:\n%s", h.Name, addr, out)
		}
	}
}

func TestTheFloatingIPIsAddedChangedAndRemoved(t *testing.T) {
	const ipv6 = "2001:db8:7::100"
	s := &scene{site.New(t, harness.Binary(t))}
	m1, m2, m3 := s.Servers[0], s.Servers[1], s.Servers[2]
	for i, h := range s.Members() {
		s.Must(h, fmt.Sprintf("ip address add 2001:db8:7::%d/64 dev eth0 nodad", i+1))
	}
	for addr, reason := range map[string]string{
		"203.0.113.1":        "none of this host's subnets",
		"198.18.7.255":       "reserved",
		"198.18.7.100/24":    "not a single IP address",
		"127.0.0.2":          "not a single IP address",
		m1.Addr.String():     "permanent address of this host",
		m2.Addr.String():     "already uses it",
		"2001:db8:7::2":      "already uses it",
		ipv6 + " --isolated": "persistent cluster",
	} {
		s.Rejected(m1, "proa up --floating-ip "+addr, reason)
	}

	s.Create()
	s.Rejected(m2, "proa up --floating-ip 10.42.0.100", "the cluster's own range")
	s.Must(m2, "proa up --floating-ip "+floatingIP, "also at https://"+floatingIP, "--load-balancers public")
	s.usesAPI(m3, floatingIP)
	s.Must(m1, "proa up --floating-ip "+floatingIP)
	s.AwaitOutput(m3, "proa status", floatingIP+" is on "+s.holder(floatingIP).Name)
	nodes := s.Must(m1, "kubectl get nodes -o yaml")
	if got := strings.Count(nodes, floatingIP); got != len(s.Servers) {
		s.Errorf("the Nodes name the address %d times, want only each server's annotation for it:\n%s", got, nodes)
	}

	s.Must(m3, "proa up --floating-ip "+ipv6)
	s.expectNoTrace(floatingIP, s.Servers...)
	s.usesAPI(m1, ipv6)
	old := s.holder(ipv6)
	if route := s.Must(old, "ip route get 2001:db8:7::4"); strings.Contains(route, ipv6) {
		s.Errorf("the holder's own connections use the floating IP: %s", route)
	}
	s.Must(old, "proa down")
	s.expectNoTrace(ipv6, old)
	s.usesAPI(s.holder(ipv6), ipv6)
	up(s, old)()

	old = s.holder(ipv6)
	s.Check(old.Drop(100, 100))
	s.watch(ingressLimit)
	if s.holder(ipv6) == old {
		s.Errorf("%s holds the address although it is unplugged", old.Name)
	}
	s.usesAPI(s.holder(ipv6), ipv6)
	s.Check(old.Heal())
	s.AwaitOutput(old, "proa status", "1 may fail")

	s.Must(m1, "proa up --reset=floating-ip")
	s.expectNoTrace(ipv6, s.Servers...)
	if nodes := s.Must(m1, "kubectl get nodes -o yaml"); strings.Contains(nodes, ipv6) {
		s.Errorf("the Nodes still name the address:\n%s", nodes)
	}
}

func TestCopiesDoNotStealTheFloatingIP(t *testing.T) {
	s := &scene{site.New(t, harness.Binary(t))}
	original, rehearsal, elsewhere := s.Servers[0], s.Servers[1], s.Servers[2]
	s.Must(original, fmt.Sprintf("proa up --floating-ip %s --bind-address %s", floatingIP, original.Addr))
	s.usesAPI(original, floatingIP)
	s.Must(original, "proa up --reset=bind-address")
	s.Must(original, "proa backup cluster.tar.zst")

	s.Must(original, "proa up --name copy --from default")
	if status := s.Must(original, "proa status --name copy"); strings.Contains(status, floatingIP) {
		s.Errorf("the copy has the floating IP:\n%s", status)
	}
	s.Must(original, "proa down --name copy --purge --yes")

	s.Must(elsewhere, "sh -ec 'ip address flush dev eth0; ip address add 198.18.8.3/24 dev eth0; ip route add default via 198.18.8.1'")
	s.Must(elsewhere, "proa restore cluster.tar.zst")
	s.Must(elsewhere, "proa up", "none of this host's subnets")
	s.Must(elsewhere, "proa token create", "https://198.18.8.3:6443")

	s.Must(rehearsal, "proa restore cluster.tar.zst --force")
	s.Must(rehearsal, "proa up", "the machine with the MAC address")
	s.Must(rehearsal, "proa token create", "https://"+rehearsal.Addr.String())
	s.Must(original, "proa down --purge --yes")
	s.expectNoTrace(floatingIP, original)
	s.watch(ingressLimit)
	if all := s.holders(floatingIP); len(all) > 0 {
		s.Errorf("%s has taken the address unasked", all[0].Name)
	}
	s.Must(rehearsal, "proa restart")
	s.AwaitOutput(rehearsal, "proa status", floatingIP+" is on "+original.Name)

	s.Note("an agent that joins at the floating IP outlasts it")
	s.Must(s.Agent, site.PrintedJoin.FindString(s.Must(rehearsal, "proa token create", floatingIP)))
	s.Must(rehearsal, "proa up --reset=floating-ip")
	s.AwaitOutput(s.Agent, "proa status", "(ready)", "https://"+rehearsal.Addr.String())
}
