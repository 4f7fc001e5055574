package endpointslicemirroring

import (
	"sync"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/legacyregistry"

	"github.com/proa-project/proa/internal/controlplane/controllers/census"
	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
)

const subsystem = "endpoint_slice_mirroring_controller"

// The metrics have kube-controller-manager's names and labels.
var (
	sliceCount       = census.NewGauge(subsystem+"_num_endpoint_slices", "Number of mirrored EndpointSlices.")
	changes          = metrics.NewCounterVec(&metrics.CounterOpts{Subsystem: subsystem, Name: "changes", Help: "Writes of EndpointSlices."}, []string{"operation"})
	skippedAddresses = metrics.NewHistogram(&metrics.HistogramOpts{
		Subsystem: subsystem, Name: "addresses_skipped_per_sync", Help: "Addresses beyond a subset's limit in a reconciliation.", Buckets: metrics.ExponentialBuckets(2, 2, 15),
	})

	registerMetrics = sync.OnceFunc(func() { legacyregistry.MustRegister(changes, skippedAddresses) })
)

func serveMetrics(loop *reconcile.Loop, all cache.Store) {
	registerMetrics()
	loop.RunAlongside(sliceCount.Serve(func(add census.Add) {
		for _, o := range all.List() {
			if o.(*discoveryv1.EndpointSlice).Labels[discoveryv1.LabelManagedBy] == managedBy {
				add()
			}
		}
	}))
}

func recordChange(operation string, err error) {
	if err == nil {
		changes.WithLabelValues(operation).Inc()
	}
}
