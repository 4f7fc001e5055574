package metrics

import (
	"math"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// CertificateTTL returns a gauge of the seconds until a certificate expires. If the callback
// returns the zero time (no certificate), the value is +Inf, as in the kubelet.
func CertificateTTL(name, help string, expires func() time.Time) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help + " The value is in seconds until certificate expiry (negative if already expired)."}, func() float64 {
		if at := expires(); !at.IsZero() {
			return time.Until(at).Seconds()
		}
		return math.Inf(1)
	})
}

// Health serves /metrics/slis. The node's only health check is that it responds.
func Health() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kubernetes_healthcheck", Help: "This metric records the result of a single healthcheck.",
		ConstLabels: prometheus.Labels{"name": "ping", "type": "healthz"},
	}, func() float64 { return 1 }))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
}
