package apiserver

import (
	"sync"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	metricsfeatures "k8s.io/component-base/metrics/features"
)

// enableNativeHistograms exposes Prometheus native histograms alongside classic ones, subject to the feature gate. It
// must run before the first histogram is registered. The registry is process-wide.
var enableNativeHistograms = sync.OnceFunc(func() {
	utilruntime.Must(metricsfeatures.AddFeatureGates(utilfeature.DefaultMutableFeatureGate))
	metricsfeatures.ApplyFeatureGates(utilfeature.DefaultFeatureGate)
})
