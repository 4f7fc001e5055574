package aggregation

import (
	"sync"

	"k8s.io/component-base/metrics/legacyregistry"
	"k8s.io/kube-aggregator/pkg/controllers/status/metrics"
)

// availability returns upstream's APIService availability metrics. Like all Kubernetes library metrics, they are
// process-wide.
var availability = sync.OnceValue(func() *metrics.Metrics {
	m := metrics.New()
	if err := m.Register(legacyregistry.Register, legacyregistry.CustomRegister); err != nil {
		panic(err) // cannot happen: the metric names are constants
	}
	return m
})
