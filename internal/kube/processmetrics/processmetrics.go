// Package processmetrics provides the process metrics that every Kubernetes component exports: build information and
// API client requests. Names, labels and buckets match upstream.
package processmetrics

import (
	"context"
	"net/url"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/tools/metrics"
	buildversion "k8s.io/component-base/version"

	"github.com/proa-project/proa/internal/kube/contain"
)

var (
	requests = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "rest_client_requests_total", Help: "Number of HTTP requests, partitioned by status code, method, and host.",
	}, []string{"code", "method", "host"})
	latency = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "rest_client_request_duration_seconds", Help: "Request latency in seconds. Broken down by verb, and host.",
		Buckets: []float64{0.005, 0.025, 0.1, 0.25, 0.5, 1, 2, 4, 8, 15, 30, 60},
	}, []string{"verb", "host"})
)

// CountRequests enables request metrics for all API clients in this process. Call it before creating any client.
func CountRequests() {
	metrics.Register(metrics.RegisterOpts{RequestResult: requestResult{}, RequestLatency: requestLatency{}})
}

type requestResult struct{}

func (requestResult) Increment(_ context.Context, code, method, host string) {
	requests.WithLabelValues(code, method, host).Inc()
}

type requestLatency struct{}

func (requestLatency) Observe(_ context.Context, verb string, u url.URL, took time.Duration) {
	latency.WithLabelValues(verb, u.Host).Observe(took.Seconds())
}

// Collectors returns the metrics' collectors, which may be added to several registries.
func Collectors() []prometheus.Collector {
	return []prometheus.Collector{requests, latency, buildInfo(), contain.Metric()}
}

func buildInfo() prometheus.Collector {
	b := buildversion.Get()
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kubernetes_build_info", Help: "A metric with a constant '1' value that names the build of Kubernetes.",
		ConstLabels: prometheus.Labels{
			"major": b.Major, "minor": b.Minor, "git_version": b.GitVersion, "git_commit": b.GitCommit, "git_tree_state": b.GitTreeState,
			"build_date": b.BuildDate, "go_version": b.GoVersion, "compiler": b.Compiler, "platform": b.Platform,
		},
	}, func() float64 { return 1 })
}
