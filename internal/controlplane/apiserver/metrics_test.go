package apiserver_test

import (
	"testing"

	"k8s.io/component-base/metrics/legacyregistry"

	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
)

// TestNativeHistograms checks that Prometheus gets both forms of a histogram.
func TestNativeHistograms(t *testing.T) {
	s := apitest.Start(t)
	newKubectl(t, s).run("get", "namespaces")
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "apiserver_request_duration_seconds" {
			if h := f.GetMetric()[0].GetHistogram(); h.Schema == nil || len(h.GetBucket()) == 0 {
				t.Errorf("want native and classic buckets: %v", h)
			}
			return
		}
	}
	t.Error("no apiserver_request_duration_seconds")
}
