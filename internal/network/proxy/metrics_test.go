package proxy

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	dto "github.com/prometheus/client_model/go"
)

// Every change of endpoints counts once, and none from before the start.
func TestNetworkProgrammingIsCountedOnce(t *testing.T) {
	started := time.Now().Add(-time.Minute)
	p := &Proxy{
		slices:     cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{byService: func(o any) ([]string, error) { return []string{serviceOf(o)}, nil }}),
		programmed: map[string]time.Time{}, started: started,
	}
	changedAt := func(at time.Time) {
		slice := &discovery.EndpointSlice{ObjectMeta: metav1.ObjectMeta{
			Namespace: "ns", Name: "web-1", Labels: map[string]string{discovery.LabelServiceName: "web"},
			Annotations: map[string]string{v1.EndpointsLastChangeTriggerTime: at.Format(time.RFC3339Nano)},
		}}
		if err := p.slices.Update(slice); err != nil {
			t.Fatal(err)
		}
		p.countProgrammed([]string{"ns/web"})
		p.countProgrammed([]string{"ns/web"})
	}
	before := observed(t)
	for _, after := range []time.Duration{-time.Second, time.Second, 2 * time.Second} {
		changedAt(started.Add(after))
	}
	if got := observed(t) - before; got != 2 {
		t.Errorf("%d changes counted, want 2", got)
	}
}

func observed(t *testing.T) uint64 {
	t.Helper()
	var m dto.Metric
	if err := programmingDuration.Write(&m); err != nil {
		t.Fatal(err)
	}
	return m.GetHistogram().GetSampleCount()
}
