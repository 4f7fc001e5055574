package cause

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/diagnose/explain"
)

const reasonDNSBlocked = "DNSBlocked"

// lookupFailed matches the resolver errors of C libraries, Go, Java, Node.js, nginx and common tools.
var lookupFailed = regexp.MustCompile(`(?i)bad address|lookup \S+.*(no such host|timeout|misbehaving|refused)|(not|n't|unable to|failed to) resolve|name resolution|` +
	`name or service not known|UnknownHost|ENOTFOUND|EAI_AGAIN|NXDOMAIN|host not found|resolving timed out|no servers could be reached`)

func usesClusterDNS(p *v1.Pod) bool {
	return p.Spec.DNSPolicy == v1.DNSClusterFirstWithHostNet || p.Spec.DNSPolicy == v1.DNSClusterFirst && !p.Spec.HostNetwork
}

// resolverNote reports a pod whose lookups bypass the cluster DNS.
func resolverNote(p *v1.Pod) []finding {
	wanted, because := v1.DNSClusterFirst, "its dnsPolicy is "+string(p.Spec.DNSPolicy)
	if p.Spec.HostNetwork {
		wanted, because = v1.DNSClusterFirstWithHostNet, "it has hostNetwork and "+because
	}
	f := finding{Reason: "NoClusterDNS", Severity: explain.Info, What: "does not use the cluster DNS", Remedy: "to resolve the names of Services, set dnsPolicy to " + string(wanted)}
	switch {
	case usesClusterDNS(p) || p.Spec.DNSPolicy == "":
		return nil
	case p.Spec.DNSPolicy == v1.DNSNone:
		f.What, f.Because = "has its own DNS settings", because+", so only its dnsConfig applies"
	default:
		f.Because = because + ", so it uses the node's resolver"
	}
	return []finding{f}
}

// resolverMistake reports a failing pod that bypasses the cluster DNS. That is its cause if it logs a failed lookup
// together with the name of a Service.
func (e *engine) resolverMistake(p *v1.Pod, log string) []finding {
	found := resolverNote(p)
	if len(found) == 0 || !lookupFailed.MatchString(log) {
		return found
	}
	words := strings.FieldsFunc(log, func(r rune) bool { return r != '-' && r != '.' && !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	for _, s := range slices.Concat(services.hints(e, p.Namespace), services.hints(e, "")) {
		if slices.ContainsFunc(words, func(w string) bool {
			return w == s.Name && s.Namespace == p.Namespace || strings.HasPrefix(w+".", s.Name+"."+s.Namespace+".")
		}) {
			found[0].Severity, found[0].What = explain.Error, found[0].What+", so it cannot resolve "+refOf(s).From(p.Namespace)
			break
		}
	}
	return found
}

// dnsBlockedFor reports the policies that block a failing pod's lookups. They are its cause if it logs a failed one.
func (e *engine) dnsBlockedFor(p *v1.Pod, log string) []finding {
	if lookupFailed.MatchString(log) {
		return e.blockedDNS(p.Namespace, []*v1.Pod{p}, explain.Error)
	}
	return e.blockedDNS(p.Namespace, []*v1.Pod{p}, explain.Warning)
}
