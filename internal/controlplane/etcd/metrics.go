package etcd

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Metrics returns a collector for the embedded etcd's metrics, which the library registers in Prometheus's default
// registry.
func Metrics() prometheus.Collector { return libraryMetrics{} }

type libraryMetrics struct{}

// Describe sends no descriptors, which makes this an unchecked collector: etcd decides which metrics exist.
func (libraryMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect forwards the etcd_* metrics, except etcd_debugging_*, from Prometheus's default registry.
func (libraryMetrics) Collect(out chan<- prometheus.Metric) {
	families, _ := prometheus.DefaultGatherer.Gather() // on error, Gather still returns the valid metrics
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), "etcd_") || strings.HasPrefix(f.GetName(), "etcd_debugging_") {
			continue
		}
		desc := prometheus.NewDesc(f.GetName(), f.GetHelp(), nil, nil)
		for _, m := range f.GetMetric() {
			out <- relayedMetric{desc, m}
		}
	}
}

// relayedMetric is a prometheus.Metric that wraps a sample gathered from another Prometheus registry.
type relayedMetric struct {
	desc   *prometheus.Desc
	sample *dto.Metric
}

func (m relayedMetric) Desc() *prometheus.Desc { return m.desc }

func (m relayedMetric) Write(out *dto.Metric) error {
	s := m.sample
	out.Label, out.Gauge, out.Counter, out.Summary, out.Untyped, out.Histogram = s.Label, s.Gauge, s.Counter, s.Summary, s.Untyped, s.Histogram
	return nil
}
