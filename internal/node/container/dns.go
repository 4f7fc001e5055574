package container

import (
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// Limits of resolv.conf, the same as upstream's.
const (
	maxNameservers  = 3
	maxSearches     = 32
	maxSearchLength = 2048
	maxDomainLength = 253 // a longer search domain makes some versions of glibc abort
)

// Resolver is the content of a resolv.conf.
type Resolver struct {
	Servers, Searches, Options []string
}

// ParseResolver parses a resolv.conf.
func ParseResolver(data string) Resolver {
	var r Resolver
	for line := range strings.Lines(data) {
		f := strings.Fields(line)
		if len(f) < 2 {
			continue
		}
		switch f[0] {
		case "nameserver":
			r.Servers = append(r.Servers, f[1])
		case "search":
			r.Searches = nil
			for _, s := range f[1:] {
				if s = strings.TrimSuffix(s, "."); s != "" {
					r.Searches = append(r.Searches, s)
				}
			}
		case "options":
			r.Options = append(r.Options, f[1:]...)
		}
	}
	return r
}

// podResolver returns the pod's DNS configuration, truncated to the size limits of resolv.conf, and a message for
// each limit that was exceeded.
func podResolver(pod *v1.Pod, node Node) (r Resolver, omitted []string) {
	return untruncatedResolver(pod, node).truncate()
}

// untruncatedResolver builds the DNS configuration from the pod's dnsPolicy and dnsConfig, ignoring the size
// limits of resolv.conf.
func untruncatedResolver(pod *v1.Pod, node Node) Resolver {
	r := policyResolver(pod, node)
	if c := pod.Spec.DNSConfig; c != nil {
		r.Servers = union(r.Servers, c.Nameservers)
		r.Searches = union(r.Searches, c.Searches)
		r.Options = mergeOptions(r.Options, c.Options)
	}
	return r
}

// truncate drops the nameservers and search domains that exceed the limits of resolv.conf. It returns the kubelet's
// warning for each exceeded limit.
func (r Resolver) truncate() (truncated Resolver, omitted []string) {
	servers, searches := len(r.Servers), len(r.Searches)
	r.Servers = r.Servers[:min(servers, maxNameservers)]
	r.Searches = slices.DeleteFunc(slices.Clone(r.Searches[:min(searches, maxSearches)]), func(domain string) bool {
		return len(domain) > maxDomainLength
	})
	for len(strings.Join(r.Searches, " ")) > maxSearchLength {
		r.Searches = r.Searches[:len(r.Searches)-1]
	}
	if len(r.Servers) < servers {
		omitted = append(omitted, "Nameserver limits were exceeded, some nameservers have been omitted, the applied nameserver line is: "+strings.Join(r.Servers, " "))
	}
	if len(r.Searches) < searches {
		omitted = append(omitted, "Search Line limits were exceeded, some search paths have been omitted, the applied search line is: "+strings.Join(r.Searches, " "))
	}
	return r, omitted
}

// OmittedDNS returns a message for each limit of resolv.conf that the pod's DNS configuration
// exceeds.
func OmittedDNS(pod *v1.Pod, node Node) []string {
	_, omitted := podResolver(pod, node)
	return omitted
}

func policyResolver(pod *v1.Pod, node Node) Resolver {
	switch pod.Spec.DNSPolicy {
	case v1.DNSNone:
		return Resolver{}
	case v1.DNSDefault:
		return nodeResolver(pod, node)
	case v1.DNSClusterFirst:
		if pod.Spec.HostNetwork {
			return node.Resolver
		}
	}
	if len(node.ClusterDNS) == 0 {
		return node.Resolver
	}
	d := node.ClusterDomain
	return Resolver{
		Servers:  node.ClusterDNS,
		Searches: union([]string{pod.Namespace + ".svc." + d, "svc." + d, d}, node.Resolver.Searches),
		Options:  []string{"ndots:5"},
	}
}

// nodeResolver returns the node's resolver configuration, adapted for the pod. A pod with its own network namespace
// cannot reach nameservers on loopback (Docker's 127.0.0.11) or link-local (fe80::1%eth0) addresses. Such
// nameservers are replaced by the cluster DNS server, which forwards to them.
func nodeResolver(pod *v1.Pod, node Node) Resolver {
	r := node.Resolver
	if pod.Spec.HostNetwork || len(node.ClusterDNS) == 0 || !slices.ContainsFunc(r.Servers, onlyForTheNode) {
		return r
	}
	r.Servers = union(node.ClusterDNS, slices.DeleteFunc(slices.Clone(r.Servers), onlyForTheNode))
	return r
}

func onlyForTheNode(server string) bool {
	addr, err := netip.ParseAddr(server)
	return err == nil && (addr.IsLoopback() || addr.Is6() && addr.IsLinkLocalUnicast())
}

func union(a, b []string) []string {
	out := slices.Clone(a)
	for _, s := range b {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// oneLine replaces line breaks and NUL with spaces. The API does not validate DNS options, so an option could
// otherwise inject lines into resolv.conf.
var oneLine = strings.NewReplacer("\n", " ", "\r", " ", "\x00", " ").Replace

// mergeOptions returns the inherited DNS options that the pod does not override, followed by the pod's options. If
// several options have the same name, the last one wins.
func mergeOptions(have []string, own []v1.PodDNSConfigOption) []string {
	last := map[string]int{}
	for i, o := range own {
		last[o.Name] = i
	}
	out := slices.DeleteFunc(slices.Clone(have), func(option string) bool {
		name, _, _ := strings.Cut(option, ":")
		_, replaced := last[name]
		return replaced
	})
	for i, o := range own {
		switch {
		case last[o.Name] != i:
		case o.Value == nil || *o.Value == "":
			out = append(out, oneLine(o.Name))
		default:
			out = append(out, oneLine(o.Name+":"+*o.Value))
		}
	}
	return out
}

func dnsConfig(pod *v1.Pod, node Node) *runtimeapi.DNSConfig {
	r, _ := podResolver(pod, node)
	return &runtimeapi.DNSConfig{Servers: r.Servers, Searches: r.Searches, Options: r.Options}
}
