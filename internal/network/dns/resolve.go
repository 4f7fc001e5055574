package dns

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"
	v1 "k8s.io/api/core/v1"
)

// specification is the version of the Kubernetes DNS specification, as served in the dns-version TXT record.
const specification = "1.1.0"

// versionTTL is the TTL of the dns-version record, in seconds.
const versionTTL = 28800

// maxAliases bounds a chain of ExternalName services.
const maxAliases = 11

// Zone is the authoritative DNS zone for cluster names.
type Zone struct {
	Domain        string         // cluster domain, without leading or trailing dots
	Servers       []netip.Addr   // cluster IPs of the resolver
	ClusterRanges []netip.Prefix // pod and Service CIDRs; reverse queries for them are never forwarded
	TTL           uint32         // seconds
	NoPods        bool           // whether to deny the names below pod
	Catalog       Catalog
}

// Answer is the result of a query for a cluster name.
type Answer struct {
	Rcode   int
	Records []dns.RR
	Extra   []dns.RR
	// ExternalAlias is the target of the last CNAME record if upstream must resolve it;
	// "" if there is none.
	ExternalAlias string
}

// Resolve answers q. It returns false if the zone is not authoritative for the name.
func (z *Zone) Resolve(q dns.Question) (Answer, bool) {
	labels := dns.SplitDomainName(strings.ToLower(q.Name))
	if below, ok := z.relativeLabels(labels); ok {
		return z.resolve(q, below, 0), true
	}
	if addr, ok := parseReverseName(labels); ok {
		return z.reverse(q, addr)
	}
	return Answer{}, false
}

// relativeLabels returns the labels below the cluster's domain, or false if the name is elsewhere.
func (z *Zone) relativeLabels(labels []string) ([]string, bool) {
	domain := strings.Split(strings.ToLower(z.Domain), ".")
	n := len(labels) - len(domain)
	if n < 0 || !slices.Equal(labels[n:], domain) {
		return nil, false
	}
	return labels[:n], true
}

func (z *Zone) resolve(q dns.Question, labels []string, aliases int) Answer {
	n := parse(labels)
	switch n.kind {
	case emptyNonTerminal:
		if len(labels) == 0 {
			return z.apex(q)
		}
		return Answer{}
	case versionName:
		if q.Qtype == dns.TypeTXT {
			version := &dns.TXT{Hdr: z.header(q.Name, dns.TypeTXT), Txt: []string{specification}}
			version.Hdr.Ttl = versionTTL
			return Answer{Records: []dns.RR{version}}
		}
		return Answer{}
	case serverName:
		return z.addresses(q, z.Servers)
	case namespaceName:
		if z.Catalog.Namespace(n.namespace) {
			return Answer{}
		}
	case podName:
		if !z.NoPods && z.Catalog.Namespace(n.namespace) {
			return z.addresses(q, []netip.Addr{n.addr})
		}
	case serviceName, portName, endpointName:
		if s, ok := z.Catalog.Service(n.namespace, n.service); ok {
			return z.service(q, n, s, aliases)
		}
	}
	return Answer{Rcode: dns.RcodeNameError}
}

// apex answers for the cluster's domain itself.
func (z *Zone) apex(q dns.Question) Answer {
	switch q.Qtype {
	case dns.TypeSOA:
		return Answer{Records: []dns.RR{z.SOA()}}
	case dns.TypeNS:
		server := z.serverName()
		return Answer{
			Records: []dns.RR{&dns.NS{Hdr: z.header(q.Name, dns.TypeNS), Ns: server}},
			Extra:   z.hostRecords(server, z.Servers),
		}
	}
	return Answer{}
}

func (z *Zone) serverName() string { return "ns.dns." + z.Domain + "." }

// SOA returns the record that goes with every negative answer (RFC 2308). Its serial is
// constant, since the zone can't be transferred.
func (z *Zone) SOA() dns.RR {
	return &dns.SOA{
		Hdr: z.header(z.Domain+".", dns.TypeSOA), Ns: z.serverName(), Mbox: "hostmaster." + z.Domain + ".",
		Serial: 1, Refresh: 7200, Retry: 1800, Expire: 86400, Minttl: z.TTL,
	}
}

func (z *Zone) service(q dns.Question, n name, s *v1.Service, aliases int) Answer {
	if s.Spec.Type == v1.ServiceTypeExternalName {
		if n.kind != serviceName {
			return Answer{Rcode: dns.RcodeNameError}
		}
		return z.alias(q, s.Spec.ExternalName, aliases)
	}
	hosts := z.hosts(n, s)
	if len(hosts) == 0 {
		if target := z.fqdnEndpoint(s); target != "" && n.kind == serviceName {
			return z.alias(q, target, aliases)
		}
		// The Kubernetes DNS specification requires NXDOMAIN for a headless Service without ready endpoints.
		return Answer{Rcode: dns.RcodeNameError}
	}
	if q.Qtype == dns.TypeSRV {
		return z.ports(q, hosts)
	}
	var addrs []netip.Addr
	for _, h := range hosts {
		addrs = append(addrs, h.addrs...)
	}
	return z.addresses(q, addrs)
}

// alias answers a query for an ExternalName Service with a CNAME, and resolves in-cluster targets. As in CoreDNS, a
// target that is an IP address results in NXDOMAIN. The response is empty (NODATA) if the query type is not
// A, AAAA or CNAME, if the CNAME chain loops, or if an in-cluster target has no matching records.
func (z *Zone) alias(q dns.Question, target string, aliases int) Answer {
	if _, err := netip.ParseAddr(target); err == nil {
		return Answer{Rcode: dns.RcodeNameError}
	}
	target = dns.Fqdn(target)
	if _, ok := dns.IsDomainName(target); !ok {
		return Answer{Rcode: dns.RcodeServerFailure}
	}
	cname := []dns.RR{&dns.CNAME{Hdr: z.header(q.Name, dns.TypeCNAME), Target: target}}
	if q.Qtype == dns.TypeCNAME {
		return Answer{Records: cname}
	}
	if aliases == maxAliases || q.Qtype != dns.TypeA && q.Qtype != dns.TypeAAAA {
		return Answer{}
	}
	below, ok := z.relativeLabels(dns.SplitDomainName(strings.ToLower(target)))
	if !ok {
		return Answer{Records: cname, ExternalAlias: target}
	}
	next := z.resolve(dns.Question{Name: target, Qtype: q.Qtype, Qclass: q.Qclass}, below, aliases+1)
	if len(next.Records) == 0 {
		return Answer{}
	}
	next.Records = append(cname, next.Records...)
	return next
}

// reverse answers a reverse (PTR) lookup of addr.
func (z *Zone) reverse(q dns.Question, addr netip.Addr) (Answer, bool) {
	names := z.namesOf(addr)
	if len(names) == 0 {
		own := slices.ContainsFunc(z.ClusterRanges, func(p netip.Prefix) bool { return p.Contains(addr) })
		return Answer{Rcode: dns.RcodeNameError}, own
	}
	if q.Qtype != dns.TypePTR {
		return Answer{}, true
	}
	var a Answer
	for _, n := range names {
		a.Records = append(a.Records, &dns.PTR{Hdr: z.header(q.Name, dns.TypePTR), Ptr: n})
	}
	return a, true
}

// namesOf returns the DNS name of the Service with this cluster IP or, if there is none, the names of the ready
// endpoints with this address.
func (z *Zone) namesOf(addr netip.Addr) (names []string) {
	for _, s := range z.Catalog.ServicesAt(addr) {
		names = append(names, z.fqdn(s.Name, s.Namespace))
	}
	if len(names) > 0 {
		return names
	}
	for _, slice := range z.Catalog.SlicesAt(addr) {
		for _, h := range z.endpointHosts(slice, nil) {
			if !slices.Contains(h.addrs, addr) {
				continue
			}
			// The Service name comes from a label value, which may be missing or an invalid domain name.
			if _, valid := dns.IsDomainName(h.name); valid {
				names = append(names, h.name)
			}
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return names[:min(len(names), maxRecords)]
}

func (z *Zone) fqdn(service, namespace string) string {
	return service + "." + namespace + ".svc." + z.Domain + "."
}

func (z *Zone) header(name string, rrtype uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: rrtype, Class: dns.ClassINET, Ttl: z.TTL}
}
