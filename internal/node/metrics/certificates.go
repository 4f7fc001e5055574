package metrics

import (
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Certificates returns expiry gauges for the node's certificates. clientExpires returns the zero time if the node
// has no client certificate.
func Certificates(serving func() (*tls.Certificate, error), clientExpires func() time.Time) []prometheus.Collector {
	servingExpires := func() time.Time {
		cert, err := serving()
		if err != nil {
			return time.Time{}
		}
		leaf, err := x509.ParseCertificate(cert.Certificate[0])
		if err != nil {
			return time.Time{}
		}
		return leaf.NotAfter
	}
	return []prometheus.Collector{
		CertificateTTL("kubelet_certificate_manager_server_ttl_seconds", "Gauge of the shortest TTL (time-to-live) of the Kubelet's serving certificate.", servingExpires),
		CertificateTTL("kubelet_certificate_manager_client_ttl_seconds", "Gauge of the TTL (time-to-live) of the Kubelet's client certificate.", clientExpires),
	}
}
