package aggregation

import (
	"testing"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	registrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"
)

func TestEndpointsTriggerOnlyTheirOwnProbe(t *testing.T) {
	a := New(Config{})
	for _, name := range []string{"own", "other"} {
		spec := registrationv1.APIServiceSpec{Service: &registrationv1.ServiceReference{Namespace: "ns", Name: name}}
		a.monitors[name] = &monitor{latest: &registrationv1.APIService{Spec: spec}, recheck: make(chan struct{}, 1)}
	}
	for range 2 { // the second must not block
		a.endpointsChanged(&discoveryv1.EndpointSlice{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Labels: map[string]string{discoveryv1.LabelServiceName: "own"}}})
	}
	if own, other := len(a.monitors["own"].recheck), len(a.monitors["other"].recheck); own != 1 || other != 0 {
		t.Errorf("got %d and %d probes, want 1 and 0", own, other)
	}
}
