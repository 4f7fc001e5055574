package ephemeralvolume

import (
	"sync"

	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/legacyregistry"
)

// The metrics have kube-controller-manager's names.
var (
	creations = metrics.NewCounter(&metrics.CounterOpts{Subsystem: "ephemeral_volume_controller", Name: "create_total", Help: "Attempts to create a claim."})
	failures  = metrics.NewCounter(&metrics.CounterOpts{Subsystem: "ephemeral_volume_controller", Name: "create_failures_total", Help: "Failed attempts to create a claim."})

	registerMetrics = sync.OnceFunc(func() { legacyregistry.MustRegister(creations, failures) })
)
