package app

import (
	"crypto/x509"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"k8s.io/component-base/metrics/legacyregistry"

	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/kube/processmetrics"
	"github.com/proa-project/proa/internal/network/proxy"
	"github.com/proa-project/proa/internal/node/metrics"
	"github.com/proa-project/proa/internal/node/probe"
)

// registerProcessMetrics adds the metrics of this process to those that the API server serves. The registry belongs to
// the process, not to a cluster.
var registerProcessMetrics = sync.OnceFunc(func() {
	processmetrics.CountRequests()
	legacyregistry.RawMustRegister(append(processmetrics.Collectors(), etcd.Metrics())...)
})

// newNodeMetrics returns the metrics that the node's HTTPS server serves at /metrics.
func (s *system) newNodeMetrics() *metrics.Metrics {
	return metrics.New(slices.Concat(processmetrics.Collectors(), proxy.Metrics(), []prometheus.Collector{
		metrics.CertificateTTL("kubelet_certificate_manager_server_ttl_seconds", "Gauge of the shortest TTL (time-to-live) of the Kubelet's serving certificate.", s.servingExpires),
		metrics.CertificateTTL("kubelet_certificate_manager_client_ttl_seconds", "Gauge of the TTL (time-to-live) of the Kubelet's client certificate.", s.clientExpires),
	})...)
}

func (s *system) servingExpires() time.Time {
	cert, err := s.servingCert()
	if err != nil {
		return time.Time{}
	}
	leaf, err := x509.ParseCertificate(cert.Certificate[0])
	if err != nil {
		return time.Time{}
	}
	return leaf.NotAfter
}

// clientExpires returns when the node's client certificate expires. It returns the zero time on a server, whose node
// does not use one.
func (s *system) clientExpires() time.Time {
	if s.role != RoleAgent {
		return time.Time{}
	}
	return s.node.member.get().Expires()
}

// metricsPages returns what the node's HTTPS server serves below /metrics.
func (p *nodeAgent) metricsPages() map[string]http.Handler {
	return map[string]http.Handler{
		"": p.stats.Agent(), "/resource": p.stats.Resource(), "/cadvisor": p.stats.CAdvisor(),
		"/probes": promhttp.HandlerFor(p.metrics.Probes, promhttp.HandlerOpts{}), "/slis": metrics.Health(),
	}
}

// probeResults maps probe verdicts to the label values in the kubelet's metrics.
var probeResults = map[probe.Verdict]string{probe.Success: "successful", probe.Failure: "failed", probe.Unknown: "unknown"}

func (p *nodeAgent) probeAttempted(a probe.Attempt) {
	p.metrics.Probed(metrics.Probe{
		Type: string(a.Kind), Container: a.Container, Pod: a.Pod.Name, Namespace: a.Pod.Namespace, PodUID: string(a.Pod.UID),
	}, probeResults[a.Verdict], a.Took)
}
