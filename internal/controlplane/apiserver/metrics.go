package apiserver

import (
	"sync"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	metricsfeatures "k8s.io/component-base/metrics/features"
)

// enableNativeHistograms makes histograms available in Prometheus' native form besides the classic
// one, as the feature gate says. It must come before the first histogram is registered. The registry
// belongs to the process.
var enableNativeHistograms = sync.OnceFunc(func() {
	utilruntime.Must(metricsfeatures.AddFeatureGates(utilfeature.DefaultMutableFeatureGate))
	metricsfeatures.ApplyFeatureGates(utilfeature.DefaultFeatureGate)
})
