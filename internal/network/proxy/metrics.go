package proxy

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
)

// The metrics use kube-proxy's names and buckets, so that existing Prometheus rules and dashboards work.
var (
	syncDuration = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "kubeproxy_sync_proxy_rules_duration_seconds", Help: "SyncProxyRules latency in seconds",
		Buckets: prometheus.ExponentialBuckets(0.001, 2, 15),
	})
	programmingDuration = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "kubeproxy_network_programming_duration_seconds", Help: "In Cluster Network Programming Latency in seconds",
		Buckets: slices.Concat(prometheus.LinearBuckets(0.25, 0.25, 2), prometheus.LinearBuckets(1, 1, 59), prometheus.LinearBuckets(60, 5, 12), prometheus.LinearBuckets(120, 30, 7)),
	})
)

// Metrics returns the proxy's collectors, which may be registered with any number of registries.
func Metrics() []prometheus.Collector {
	return []prometheus.Collector{syncDuration, programmingDuration}
}

// countProgrammed records the network programming latency of Services whose rules were just applied: the time since the
// pod or Service change that triggered the update. Each change is counted once; changes from before startup are
// ignored.
func (p *Proxy) countProgrammed(keys []string) {
	for _, key := range keys {
		changed := lastChange(p.slicesOf(key))
		if changed.IsZero() {
			delete(p.programmed, key)
			continue
		}
		if changed.After(p.started) && changed.After(p.programmed[key]) {
			programmingDuration.Observe(time.Since(changed).Seconds())
			p.programmed[key] = changed
		}
	}
}

// lastChange returns the latest last-change-trigger-time annotation of the slices.
func lastChange(slices []*discovery.EndpointSlice) (newest time.Time) {
	for _, s := range slices {
		if at, err := time.Parse(time.RFC3339Nano, s.Annotations[v1.EndpointsLastChangeTriggerTime]); err == nil && at.After(newest) {
			newest = at
		}
	}
	return newest
}
