package dns

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"golang.org/x/sync/semaphore"
	discovery "k8s.io/api/discovery/v1"

	"github.com/proa-project/proa/internal/kube/corefile"
	"github.com/proa-project/proa/internal/network/netnstest"
)

// recorder is a client at some address.
type recorder struct {
	dns.ResponseWriter
	from     string
	response *dns.Msg
}

func (r *recorder) RemoteAddr() net.Addr {
	return net.UDPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(r.from), 40000))
}

func (r *recorder) WriteMsg(m *dns.Msg) error {
	r.response = m
	return nil
}

// ask returns the response code of a server without sockets.
func (r *recorder) ask(t *testing.T, z *Zone, foreignPods bool) int {
	s := &Server{zone: z, clients: clients{z.ClusterRanges, foreignPods}, queries: semaphore.NewWeighted(1), lookups: semaphore.NewWeighted(1)}
	if err := s.load(corefile.Default(z.Domain)); err != nil {
		t.Fatal(err)
	}
	s.serve(t.Context(), r, new(dns.Msg).SetQuestion("web.default.svc.cluster.local.", dns.TypeA))
	return r.response.Rcode
}

func TestOnlyTheClusterAndTheHostItselfMayQuery(t *testing.T) {
	z, host := testZone(t), netnstest.NewNode(t, 1)
	for _, c := range []struct {
		from        string
		foreignPods bool
		want        int
	}{
		{"10.42.7.7", false, dns.RcodeSuccess},
		{netnstest.NodeAddr, false, dns.RcodeSuccess},
		{netnstest.OutsideAddr, false, dns.RcodeRefused},
		{netnstest.OutsideAddr, true, dns.RcodeSuccess}, // behind a veth, like a plugin's pod
		{"198.51.100.7", true, dns.RcodeRefused},
	} {
		host.Within(host.Path, func() error {
			if got := (&recorder{from: c.from}).ask(t, z, c.foreignPods); got != c.want {
				t.Errorf("%+v: %s", c, dns.RcodeToString[got])
			}
			return nil
		})
	}
}

func TestAPanicFailsOneQuery(t *testing.T) {
	z := testZone(t)
	z.Catalog = nil
	if got := (&recorder{from: "10.42.0.2"}).ask(t, z, false); got != dns.RcodeServerFailure {
		t.Error(dns.RcodeToString[got])
	}
}

// manySlices gives every service the same slices.
type manySlices struct {
	Catalog
	slices []*discovery.EndpointSlice
}

func (c manySlices) Slices(_, _ string) []*discovery.EndpointSlice { return c.slices }

func TestTheResponseForAHugeServiceIsBounded(t *testing.T) {
	slice := &discovery.EndpointSlice{}
	for i := range 1000 {
		slice.Ports = append(slice.Ports, discovery.EndpointPort{Port: new(int32(i + 1))})
	}
	for i := range 2 * maxRecords {
		slice.Endpoints = append(slice.Endpoints, discovery.Endpoint{Addresses: []string{fmt.Sprintf("10.42.%d.%d", i>>8, i&255)}})
	}
	z := testZone(t)
	z.Catalog = manySlices{z.Catalog, []*discovery.EndpointSlice{slice}}
	for _, qtype := range []uint16{dns.TypeA, dns.TypeSRV} {
		if a, _ := z.Resolve(dns.Question{Name: "db.default.svc.cluster.local.", Qtype: qtype}); len(a.Records) != maxRecords {
			t.Errorf("%s: %d records", dns.TypeToString[qtype], len(a.Records))
		}
	}
}

// FuzzNames resolves names as they come off the wire. Without -fuzz, it tries each seed with every byte replaced by
// characters that are special in names or addresses.
func FuzzNames(f *testing.F) {
	for _, name := range []string{
		"_http._tcp.web.default.svc.cluster.local.", "db-0.db.default.svc.cluster.local.", "fd00-42--5.default.pod.cluster.local.",
		"loop.default.svc.cluster.local.", "5.0.42.10.in-addr.arpa.", "5." + strings.Repeat("0.", 23) + "2.4.0.0.0.0.d.f.ip6.arpa.",
	} {
		wire := make([]byte, 255)
		n, err := dns.PackDomainName(name, wire, 0, nil, false)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(wire[:n])
		for i := range n {
			for _, b := range []byte("\x00\xc0.\\%:") {
				f.Add(append(append(wire[:i:i], b), wire[i+1:n]...))
			}
		}
	}
	z := testZone(f)
	f.Fuzz(func(t *testing.T, wire []byte) {
		name, _, err := dns.UnpackDomainName(wire, 0)
		if err != nil {
			return
		}
		if addr, ok := parseReverseName(dns.SplitDomainName(strings.ToLower(name))); ok && !addr.Is4In6() {
			if canonical, _ := dns.ReverseAddr(addr.String()); !strings.EqualFold(name, canonical) {
				t.Errorf("%s is read as %s", name, addr)
			}
		}
		for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeSRV, dns.TypePTR, dns.TypeTXT} {
			a, ours := z.Resolve(dns.Question{Name: name, Qtype: qtype, Qclass: dns.ClassINET})
			if ours && !dns.IsSubDomain("cluster.local.", name) && !dns.IsSubDomain("arpa.", name) {
				t.Errorf("%s is taken for a name of the cluster", name)
			}
			if len(a.Records) > 0 && a.Records[0].Header().Name != name {
				t.Errorf("the response for %s is about %s", name, a.Records[0].Header().Name)
			}
			if _, err := (&dns.Msg{Answer: a.Records, Extra: a.Extra}).Pack(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
