package observer

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/observation"
)

// Resolved notes a DNS response with records.
func (o *Observer) Resolved(client netip.Addr, name string) { o.answered(client, name, resolved) }

// Failed notes a DNS response without records.
func (o *Observer) Failed(client netip.Addr, name string, serverFailure bool) {
	result := missing
	if serverFailure {
		result = unanswered
	}
	o.answered(client, name, result)
}

// answered runs for every query, so it leaves all evaluation to flush.
func (o *Observer) answered(client netip.Addr, name string, result outcome) {
	name, now := canonical(name), time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	pod, known := o.podAt(client)
	if !known {
		return
	}
	recent := o.lookups[pod]
	if recent == nil {
		recent = lookups{}
		o.lookups[pod] = recent
	}
	recent.add(name, result, now)
}

func canonical(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// flush moves failed lookups into the records, and removes from them the names that resolve again. It covers one
// namespace, or all.
func (o *Observer) flush(namespace string, now time.Time) {
	o.mu.Lock()
	pods, resolvConf := slices.Collect(maps.Keys(o.lookups)), o.cfg.ResolvConf
	o.mu.Unlock()
	pods = slices.DeleteFunc(pods, func(p observation.Pod) bool { return namespace != v1.NamespaceAll && p.Namespace != namespace })
	if len(pods) == 0 {
		return
	}
	var inherited []string
	if host, err := dns.ClientConfigFromFile(resolvConf); err == nil {
		inherited = host.Search
	}
	for _, pod := range pods {
		o.flushPod(pod, inherited, now)
	}
}

func (o *Observer) flushPod(pod observation.Pod, inherited []string, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	recent, searches := o.lookups[pod], searchesOf(pod.Namespace, o.object(pod), o.cfg.Domain, inherited)
	for _, seen := range recent.takeFailed(searches, now) {
		o.record(pod, seen)
	}
	if r := o.records[pod]; r != nil {
		r.Observations = slices.DeleteFunc(r.Observations, func(seen observation.Observation) bool {
			return seen.Kind == observation.Unresolved && recent.resolvedSince(seen.Name, searches, seen.Last)
		})
	}
	if recent.expire(now); len(recent) == 0 {
		delete(o.lookups, pod)
	}
}

// searchesOf returns the domains that a pod's resolver may append to a name. p may be nil.
func searchesOf(namespace string, p *v1.Pod, domain string, inherited []string) searchList {
	all := append(searchList{namespace + ".svc." + domain, "svc." + domain, domain}, inherited...)
	if p != nil && p.Spec.DNSConfig != nil {
		all = append(all, p.Spec.DNSConfig.Searches...)
	}
	for i := range all {
		all[i] = canonical(all[i])
	}
	return all
}
