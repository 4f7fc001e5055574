package dns

import (
	"context"
	"strings"

	"github.com/miekg/dns"

	"github.com/proa-project/proa/internal/kube/corefile"
)

// withKubernetes serves cluster names. The target of an ExternalName Service is a new query to all blocks, so that stub
// domains, hosts and rewrites apply to it.
func (s *Server) withKubernetes(k *corefile.Kubernetes, all blocks, next handler) handler {
	return func(ctx context.Context, q query) (*dns.Msg, error) {
		matched := k.Zones.Match(q.Name)
		if matched == "" {
			return next(ctx, q)
		}
		zone := s.zoneFor(k, matched)
		found, inCluster, err := s.lookup(ctx, zone, q)
		if err != nil {
			return nil, err
		}
		if !inCluster {
			found.Rcode = dns.RcodeNameError
		}
		// Reverse queries for the cluster's own addresses never leave the node.
		if found.Rcode == dns.RcodeNameError && k.Fallthrough.Contain(q.Name) && (!inCluster || !corefile.IsReverse(matched)) {
			return next(ctx, q)
		}
		m := &dns.Msg{MsgHdr: dns.MsgHdr{Rcode: found.Rcode, Authoritative: found.ExternalAlias == ""}, Answer: found.Records, Extra: found.Extra}
		switch {
		case len(m.Answer) == 0:
			m.Ns = []dns.RR{zone.SOA()}
			m.Ns[0].Header().Name = matched
		case found.ExternalAlias != "" && q.aliases < maxAliases:
			q.Name, q.aliases = found.ExternalAlias, q.aliases+1
			target := s.resolve(ctx, all, q)
			if target == nil {
				return nil, errMustWait
			}
			m.Answer = append(m.Answer, target.Answer...) // as in CoreDNS, the CNAME alone is a success too
		}
		return m, nil
	}
}

func (s *Server) zoneFor(k *corefile.Kubernetes, matched string) *Zone {
	current, _ := s.current()
	zone := *current
	zone.Domain, zone.TTL, zone.NoPods = strings.TrimSuffix(matched, "."), k.TTL, !k.Pods
	if matched == "." || corefile.IsReverse(matched) {
		zone.Domain = k.Domain()
	}
	return &zone
}

func (s *Server) lookup(ctx context.Context, zone *Zone, q query) (found Answer, inCluster bool, err error) {
	if !q.noWait {
		_ = s.lookups.Acquire(context.WithoutCancel(ctx), 1) // a stopping server finishes the queries that it has read
	} else if !s.lookups.TryAcquire(1) {
		return Answer{}, false, errMustWait
	}
	defer s.lookups.Release(1)
	found, inCluster = zone.Resolve(q.Question)
	return found, inCluster, nil
}
