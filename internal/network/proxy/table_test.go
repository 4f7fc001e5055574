package proxy

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/network/netnstest"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter"
)

var here = Node{Name: "here", Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}

// tables are those of a test node, and the models that they are made from.
type tables struct {
	*netnstest.Node
	t      *testing.T
	filter *packetfilter.Filter
	models []*model
	node   Node
}

func newTables(t *testing.T, pods int) *tables {
	t.Helper()
	w := &tables{Node: netnstest.NewNode(t, pods), t: t, node: here}
	w.start()
	return w
}

// start discards all state outside the kernel.
func (t *tables) start() {
	t.Helper()
	filter, err := packetfilter.New(packetfilter.Config{ClusterID: "test", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.filter, t.models = filter, testModels()
}

func testModels() (models []*model) {
	pods := []netip.Prefix{netip.MustParsePrefix("10.42.0.0/16"), netip.MustParsePrefix("fd00:42::/64")}
	for _, f := range []*nft.Family{nft.IPv4, nft.IPv6} {
		models = append(models, newModel(tableID(f, "test"), f, pods))
	}
	return models
}

// put a service with its endpoints on port 80 into the tables.
func (t *tables) put(s *v1.Service, endpoints ...string) {
	t.Helper()
	t.putSlices(s, slicesFor(endpoints))
}

func (t *tables) putSlices(s *v1.Service, all []*discovery.EndpointSlice) {
	t.Helper()
	rules := Compile(s, all, t.node)
	for _, m := range t.models {
		m.setService(s.Name, s.Name, rules)
	}
	t.Within(t.Path, func() error { return errors.Join(apply(t.filter, t.models)...) })
}

func (t *tables) remove(name string) {
	t.Helper()
	t.put(&v1.Service{ObjectMeta: metav1.ObjectMeta{Name: name}})
}

// slicesFor returns slices with endpoints on this node, or on the node named after an @.
func slicesFor(endpoints []string) []*discovery.EndpointSlice {
	port, name := int32(80), ""
	byFamily := map[discovery.AddressType]*discovery.EndpointSlice{}
	for _, text := range endpoints {
		addr, node, _ := strings.Cut(text, "@")
		if node == "" {
			node = "here"
		}
		family := addressType(netip.MustParseAddr(addr))
		if byFamily[family] == nil {
			byFamily[family] = &discovery.EndpointSlice{AddressType: family}
			for _, proto := range []v1.Protocol{v1.ProtocolTCP, v1.ProtocolUDP} {
				byFamily[family].Ports = append(byFamily[family].Ports, discovery.EndpointPort{Name: &name, Port: &port, Protocol: &proto})
			}
		}
		byFamily[family].Endpoints = append(byFamily[family].Endpoints, discovery.Endpoint{Addresses: []string{addr}, NodeName: &node})
	}
	var all []*discovery.EndpointSlice
	for _, s := range byFamily {
		all = append(all, s)
	}
	return all
}

func service(name, ip string, change ...func(*v1.Service)) *v1.Service {
	s := &v1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "d", Name: name, UID: "u"}}
	s.Spec.Type, s.Spec.ClusterIP, s.Spec.ClusterIPs = v1.ServiceTypeClusterIP, ip, []string{ip}
	s.Spec.Ports = []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: 80}}
	for _, f := range change {
		f(s)
	}
	return s
}

func nodePort(s *v1.Service)  { s.Spec.Ports[0].NodePort = 30080 }
func localOnly(s *v1.Service) { s.Spec.ExternalTrafficPolicy = v1.ServiceExternalTrafficPolicyLocal }
func overUDP(s *v1.Service)   { s.Spec.Ports[0].Protocol = v1.ProtocolUDP }
func sticky(s *v1.Service)    { s.Spec.SessionAffinity = v1.ServiceAffinityClientIP }

// seen counts which servers respond to a client that asks n times.
func (t *tables) seen(n int, from, addr string) map[string]int {
	t.Helper()
	responses := map[string]int{}
	for range n {
		server, _, err := netnstest.Ask(from, addr)
		if err != nil {
			t.Fatal(err)
		}
		responses[server]++
	}
	return responses
}

func (t *tables) sees(from, addr, want string) {
	t.Helper()
	server, seen, err := netnstest.Ask(from, addr)
	if got := server + " sees " + seen; err != nil || got != want {
		t.Errorf("%s: %s, %v; want %s", addr, got, err, want)
	}
}

func (t *tables) expectRefused(from, addr string) {
	t.Helper()
	if _, _, err := netnstest.Ask(from, addr); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("%s: %v, want refused", addr, err)
	}
}

func (t *tables) drops(from, addr string) {
	t.Helper()
	err := netnstest.Try(from, addr, false)
	if timeout := (net.Error)(nil); !errors.As(err, &timeout) || !timeout.Timeout() {
		t.Errorf("%s: %v, want no response", addr, err)
	}
}

func TestClusterAddresses(t *testing.T) {
	w := newTables(t, 3)
	w.Serve(w.Pods[0], "a", ":80")
	w.Serve(w.Pods[1], "b", ":80")
	client := w.Pods[2]
	w.put(service("s", "10.43.0.1"), netnstest.PodAddr(0), netnstest.PodAddr(1))
	for _, from := range []string{client, w.Path} {
		if got := w.seen(40, from, "10.43.0.1:80"); len(got) != 2 {
			t.Errorf("40 connections went to %v, want both endpoints", got)
		}
	}
	w.put(service("s", "10.43.0.1"), netnstest.PodAddr(1))
	if got := w.seen(10, client, "10.43.0.1:80"); got["b"] != 10 {
		t.Errorf("after an endpoint left, connections went to %v", got)
	}
	w.sees(client, "10.43.0.1:80", "b sees "+netnstest.PodAddr(2))
	w.put(service("s6", "fd00:43::1"), netnstest.PodAddr6(0))
	w.sees(client, "[fd00:43::1]:80", "a sees "+netnstest.PodAddr6(2))
	for _, from := range []string{client, w.Path, w.Outside} {
		w.put(service("s", "10.43.0.1"))
		w.put(service("s6", "fd00:43::1"))
		w.expectRefused(from, "10.43.0.1:80")
		if from != w.Outside {
			w.expectRefused(from, "[fd00:43::1]:80")
		}
	}
}

func TestExternalClientReachesClusterIP(t *testing.T) {
	w := newTables(t, 1)
	w.Serve(w.Pods[0], "a", ":80")
	w.put(service("s", "10.43.0.1"), netnstest.PodAddr(0))
	w.sees(w.Outside, "10.43.0.1:80", "a sees 10.42.0.1")
}

func TestHairpinTraffic(t *testing.T) {
	w := newTables(t, 1)
	w.Serve(w.Pods[0], "a", ":80")
	w.put(service("s", "10.43.0.1"), netnstest.PodAddr(0))
	w.sees(w.Pods[0], "10.43.0.1:80", "a sees 10.42.0.1")
}

func TestNodePorts(t *testing.T) {
	w := newTables(t, 2)
	w.Serve(w.Pods[0], "a", ":80")
	w.put(service("s", "10.43.0.1", nodePort), netnstest.PodAddr(0))
	w.sees(w.Outside, "192.0.2.1:30080", "a sees 10.42.0.1")
	w.sees(w.Pods[1], "192.0.2.1:30080", "a sees 10.42.0.1")
	w.sees(w.Path, "127.0.0.1:30080", "a sees 10.42.0.1")

	w.put(service("s", "10.43.0.1", nodePort, localOnly), netnstest.PodAddr(0))
	w.sees(w.Outside, "192.0.2.1:30080", "a sees 192.0.2.100") // the client's own

	w.put(service("s", "10.43.0.1", nodePort, localOnly), netnstest.PodAddr(0)+"@there")
	w.drops(w.Outside, "192.0.2.1:30080")
	w.sees(w.Pods[1], "192.0.2.1:30080", "a sees "+netnstest.PodAddr(1)) // pods go wherever an endpoint is
	w.sees(w.Path, "192.0.2.1:30080", "a sees 10.42.0.1")

	w.put(service("s", "10.43.0.1", nodePort))
	w.expectRefused(w.Outside, "192.0.2.1:30080")
	w.remove("s")
	w.expectRefused(w.Outside, "192.0.2.1:30080")
}

func balancer(ranges ...string) func(*v1.Service) {
	return func(s *v1.Service) {
		s.Spec.Type, s.Spec.LoadBalancerSourceRanges = v1.ServiceTypeLoadBalancer, ranges
		s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "192.0.2.1"}, {IP: "198.51.100.9"}}
	}
}

func TestLoadBalancers(t *testing.T) {
	w := newTables(t, 2)
	w.Serve(w.Pods[0], "a", ":80")
	w.put(service("s", "10.43.0.1", balancer()), netnstest.PodAddr(0))
	for _, addr := range []string{"192.0.2.1:80", "198.51.100.9:80"} {
		w.sees(w.Outside, addr, "a sees 10.42.0.1")
	}
	w.expectRefused(w.Path, "127.0.0.1:80") // loopback is left to host processes
	w.put(service("s", "10.43.0.1", balancer("192.0.2.100/32")), netnstest.PodAddr(0))
	w.sees(w.Outside, "192.0.2.1:80", "a sees 10.42.0.1")
	w.put(service("s", "10.43.0.1", balancer("203.0.113.0/24")), netnstest.PodAddr(0))
	for _, addr := range []string{"192.0.2.1:80", "198.51.100.9:80"} {
		w.drops(w.Outside, addr)
	}
	w.drops(w.Path, "192.0.2.1:80")
	w.sees(w.Pods[1], "10.43.0.1:80", "a sees "+netnstest.PodAddr(1))
	w.put(service("s", "10.43.0.1", balancer("192.0.2.1/32")), netnstest.PodAddr(0))
	w.sees(w.Path, "192.0.2.1:80", "a sees 10.42.0.1")
	w.drops(w.Outside, "192.0.2.1:80")
}

func TestABuiltInLoadBalancerIsPrivateUntilItIsPublished(t *testing.T) {
	w := newTables(t, 2)
	w.Serve(w.Pods[0], "a", ":80")
	w.node = Node{Name: "here", Addresses: []netip.Addr{netip.MustParseAddr("10.42.0.1")}, HostAddresses: here.Addresses}
	s := service("s", "10.43.0.1", balancer(), nodePort)
	s.Status.LoadBalancer.Ingress = nil
	w.put(s, netnstest.PodAddr(0))
	w.expectRefused(w.Outside, "192.0.2.1:30080") // while it waits for an address

	s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "10.42.0.1"}}
	s.Status.Conditions = []metav1.Condition{{Type: nodeAddressesCondition, Message: "10.42.0.1"}}
	for _, w.node.Public = range []bool{false, true, false} {
		w.put(s, netnstest.PodAddr(0))
		w.sees(w.Path, "127.0.0.1:30080", "a sees 10.42.0.1")
		for _, port := range []string{":80", ":30080"} {
			w.sees(w.Pods[1], "10.42.0.1"+port, "a sees 10.42.0.1")
			if w.node.Public {
				w.sees(w.Outside, "192.0.2.1"+port, "a sees 10.42.0.1")
			} else {
				w.expectRefused(w.Outside, "192.0.2.1"+port)
			}
		}
	}

	w.node.Mapped = map[ProtocolPort]bool{{v1.ProtocolTCP, 80}: true}
	w.put(s, netnstest.PodAddr(0))
	w.sees(w.Outside, "192.0.2.1:80", "a sees 10.42.0.1")
	w.expectRefused(w.Outside, "192.0.2.1:30080")

	s.Status.Conditions = nil // another controller has assigned the address, and needs the node port
	w.put(s, netnstest.PodAddr(0))
	w.expectRefused(w.Outside, "192.0.2.1:80")
	w.sees(w.Outside, "192.0.2.1:30080", "a sees 10.42.0.1")
}

func TestSessionAffinity(t *testing.T) {
	w := newTables(t, 4)
	for i, name := range []string{"a", "b", "c"} {
		w.Serve(w.Pods[i], name, ":80")
	}
	client := w.Pods[3]
	w.put(service("s", "10.43.0.1", sticky), netnstest.PodAddr(0), netnstest.PodAddr(1))
	first, _, err := netnstest.Ask(client, "10.43.0.1:80")
	if err != nil {
		t.Fatal(err)
	}
	if got := w.seen(100, client, "10.43.0.1:80"); got[first] != 100 { // immediately: the kernel keeps what a rule deletes for a second
		t.Errorf("a client of %s was sent to %v", first, got)
	}
	w.put(service("s", "10.43.0.1", sticky), netnstest.PodAddr(0), netnstest.PodAddr(1), netnstest.PodAddr(2))
	if got := w.seen(20, client, "10.43.0.1:80"); got[first] != 20 {
		t.Errorf("when another endpoint came, a client of %s was sent to %v", first, got)
	}
	for range 8 {
		w.start()
		w.put(service("s", "10.43.0.1", sticky), netnstest.PodAddr(0), netnstest.PodAddr(1), netnstest.PodAddr(2))
		if got := w.seen(1, client, "10.43.0.1:80"); got[first] != 1 {
			t.Fatalf("after a restart, a client of %s was sent to %v", first, got)
		}
	}
	rest := map[string][]string{"a": {netnstest.PodAddr(1), netnstest.PodAddr(2)}, "b": {netnstest.PodAddr(0), netnstest.PodAddr(2)}}[first]
	w.put(service("s", "10.43.0.1", sticky), rest...)
	second, _, err := netnstest.Ask(client, "10.43.0.1:80")
	if err != nil || second == first {
		t.Fatalf("after %s left: %s, %v", first, second, err)
	}
	if got := w.seen(20, client, "10.43.0.1:80"); got[second] != 20 {
		t.Errorf("a client of %s was sent to %v", second, got)
	}
}

// A UDP client that keeps using one socket follows its Service's endpoints.
func TestUDPClientsFollowEndpointChanges(t *testing.T) {
	w := newTables(t, 3)
	w.Serve(w.Pods[0], "a", ":80")
	w.Serve(w.Pods[1], "b", ":80")
	for name, addr := range map[string]string{"cluster": "10.43.0.1:80", "node port": "192.0.2.1:30080"} {
		t.Run(name, func(t *testing.T) {
			w.put(service("s", "10.43.0.1", nodePort, overUDP))
			var c net.Conn
			w.Within(w.Pods[2], func() (err error) {
				c, err = net.Dial("udp", addr)
				return err
			})
			defer c.Close()
			if got := exchange(c); got != "refused" {
				t.Errorf("without endpoints: %q", got)
			}
			w.put(service("s", "10.43.0.1", nodePort, overUDP), netnstest.PodAddr(0))
			if got := exchange(c); got != "a" {
				t.Errorf("with its first endpoint: %q", got)
			}
			w.put(service("s", "10.43.0.1", nodePort, overUDP), netnstest.PodAddr(0), netnstest.PodAddr(1))
			if got := exchange(c); got != "a" {
				t.Errorf("with another endpoint: %q", got)
			}
			draining := slicesFor([]string{netnstest.PodAddr(0), netnstest.PodAddr(1)})
			draining[0].Endpoints[0].Conditions = discovery.EndpointConditions{Ready: new(false), Serving: new(true), Terminating: new(true)}
			w.putSlices(service("s", "10.43.0.1", nodePort, overUDP), draining)
			if got := exchange(c); got != "a" {
				t.Errorf("while its endpoint terminates: %q", got)
			}
			w.put(service("s", "10.43.0.1", nodePort, overUDP), netnstest.PodAddr(1))
			if got := exchange(c); got != "b" {
				t.Errorf("with the other endpoint: %q", got)
			}
		})
	}
}

func exchange(c net.Conn) (server string) {
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	_, err := c.Write([]byte("?"))
	buf := make([]byte, 64)
	if err == nil {
		_, err = c.Read(buf)
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return "refused"
	}
	if err != nil {
		return err.Error()
	}
	server, _, _ = strings.Cut(string(buf), " ")
	return server
}

// Tools that list the host's ruleset, as firewalls do, must be able to read the Service rules. A host whose firewall
// was saved in that way would otherwise boot without one.
func TestNFTCanListAndRestoreRules(t *testing.T) {
	w := newTables(t, 2)
	w.put(service("s", "10.43.0.1", nodePort, localOnly, sticky, balancer("192.0.2.0/24")), netnstest.PodAddr(0), netnstest.PodAddr6(1))
	w.put(service("t", "10.43.0.2"), netnstest.PodAddr(0), netnstest.PodAddr(1))
	w.Within(w.Path, func() error {
		out, err := exec.Command("nft", "list", "ruleset").CombinedOutput()
		for _, want := range []string{"update @clients-", "dnat to " + netnstest.PodAddr(0) + ":80", "numgen random mod 2 map {"} {
			if !strings.Contains(string(out), want) {
				t.Errorf("no %q in\n%s", want, out)
			}
		}

		restore := exec.Command("unshare", "--net", "nft", "-f", "-")
		restore.Stdin = strings.NewReader(string(out))
		if problems, err := restore.CombinedOutput(); err != nil {
			t.Errorf("nft rejects its own listing: %v\n%s", err, problems)
		}
		return err
	})
}

// A rejected change is repaired by replacing the table, which hides the bug and is slow with many Services.
func TestAChangeOfEndpointsKeepsTheTable(t *testing.T) {
	w := newTables(t, 2)
	header := func() (line string) {
		w.Within(w.Path, func() error {
			out, err := exec.Command("nft", "--handle", "list", "table", "ip", tableID(nft.IPv4, "test").Name).Output()
			line, _, _ = strings.Cut(string(out), "\n")
			return err
		})
		return line
	}
	var many []string
	for i := range 250 { // more than fit into one message
		many = append(many, netnstest.PodAddr(i))
	}

	w.put(service("first", "10.43.0.9"))
	before := header()
	for _, endpoints := range [][]string{many[:1], many, many[:2], many[:1], nil} {
		w.put(service("s", "10.43.0.1"), endpoints...)
		w.put(service("t", "10.43.0.2", sticky), endpoints...)
		if got := header(); got != before {
			t.Fatalf("with %d endpoints: got %q, want %q", len(endpoints), got, before)
		}
	}
}

func TestFirstServiceWinsSharedExternalIP(t *testing.T) {
	w := newTables(t, 2)
	w.Serve(w.Pods[0], "a", ":80")
	w.Serve(w.Pods[1], "b", ":80")
	shared := func(s *v1.Service) { s.Spec.ExternalIPs = []string{"198.51.100.9"} }
	w.put(service("2", "10.43.0.2", shared), netnstest.PodAddr(1))
	w.put(service("1", "10.43.0.1", shared), netnstest.PodAddr(0))
	w.sees(w.Outside, "198.51.100.9:80", "a sees 10.42.0.1")
	w.put(service("1", "10.43.0.1"), netnstest.PodAddr(0))
	w.sees(w.Outside, "198.51.100.9:80", "b sees 10.42.0.1")
}

func TestFlushedTablesAreRestoredOnNextChange(t *testing.T) {
	w := newTables(t, 1)
	w.Serve(w.Pods[0], "a", ":80")
	w.put(service("s", "10.43.0.1"), netnstest.PodAddr(0))
	w.Within(w.Path, func() error { return exec.Command("nft", "flush", "ruleset").Run() })
	w.put(service("other", "10.43.0.2"), netnstest.PodAddr(0))
	for _, addr := range []string{"10.43.0.1:80", "10.43.0.2:80"} {
		w.sees(w.Path, addr, "a sees 10.42.0.1")
	}
}

func TestDeletedServicesLeaveNoRules(t *testing.T) {
	w := newTables(t, 1)
	for i := range 3 {
		w.put(service(fmt.Sprint(i), fmt.Sprintf("10.43.0.%d", i), nodePort, localOnly, sticky, balancer("192.0.2.0/24")), netnstest.PodAddr(0), netnstest.PodAddr(1))
	}
	for i := range 3 {
		w.remove(fmt.Sprint(i))
	}
	w.Within(w.Path, func() error {
		out, err := exec.Command("nft", "list", "table", "ip", tableID(nft.IPv4, "test").Name).Output()
		for _, left := range []string{"pool-", "targets-", "endpoint-", "ext-", "fw-", "clients-", "elements"} {
			if strings.Contains(string(out), left) {
				t.Errorf("%s… is left:\n%s", left, out)
			}
		}
		return err
	})
}

func TestEachClusterOnAHostHasItsOwnNodeAddress(t *testing.T) {
	w := newTables(t, 2)
	w.Serve(w.Pods[0], "ours", ":80")
	w.Serve(w.Pods[1], "theirs", ":80")
	putOther := func(id string) {
		m := newModel(tableID(nft.IPv4, id), nft.IPv4, []netip.Prefix{netip.MustParsePrefix("10.44.0.0/16")})
		m.setService("s", "s", Compile(service("s", "10.45.0.1", nodePort), slicesFor([]string{netnstest.PodAddr(1)}), here))
		w.Within(w.Path, func() error { return errors.Join(apply(w.filter, []*model{m})...) })
	}
	putOther("older")
	w.put(service("s", "10.43.0.1", nodePort), netnstest.PodAddr(0))
	putOther("newer")
	if got := w.seen(1, w.Path, "10.42.0.1:30080"); got["ours"] != 1 {
		t.Errorf("the response is from %v", got)
	}
}

func TestServicesWorkWithSubstitutes(t *testing.T) {
	t.Setenv(nft.SubstitutesEnv, "1")
	t.Run("cluster addresses", TestClusterAddresses)
	t.Run("node ports", TestNodePorts)
}
