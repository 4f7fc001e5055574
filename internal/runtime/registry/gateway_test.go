package registry

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"
)

func TestGatewayForwardsOnlyPulls(t *testing.T) {
	for _, c := range [][2]string{
		{"PUT", "5000/v2/a/manifests/1"}, {"GET", "5000/pods"}, {"GET", "5000/v2/../../pods"}, {"GET", "5000/v2/%2e%2e/pods"},
		{"GET", "5000/v2x"}, {"GET", "5000//v2"}, {"GET", "5000/v2/a?b"}, {"GET", ""},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(c[0], "/", nil)
		r.URL.Path = c[1]
		if (Gateway{}).ServeHTTP(w, r); w.Code != http.StatusBadRequest {
			t.Errorf("%v: %d", c, w.Code)
		}
	}
}

// A pull must not go to whatever listens at the node's own port just because the API server is in trouble.
func TestFinderKeepsTheLastConclusiveResult(t *testing.T) {
	var status atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/gateway/5000/v2" {
			t.Errorf("a request for %s", r.URL)
		}
		w.WriteHeader(int(status.Load()))
	}))
	defer server.Close()
	state := t.TempDir()
	start := func() *Finder {
		f, err := NewFinder(&rest.Config{Host: server.URL}, "/gateway/", state)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	f := start()
	for i, step := range []struct {
		host   string
		status int64
		found  bool
	}{
		{"localhost:5000", 403, false}, {"localhost:5000", 200, true}, {"127.0.0.1:5000", 503, true},
		{"registry.example:5000", 200, false}, {"localhost", 200, false}, {"localhost:5000", 404, false}, {"localhost:5000", 503, false},
	} {
		status.Store(step.status)
		if found := f.Transport(t.Context(), step.host) != nil; found != step.found {
			t.Errorf("step %d, %+v: found is %v", i, step, found)
		}
		status.Store(http.StatusServiceUnavailable)
		if found := start().Transport(t.Context(), step.host) != nil; found != step.found {
			t.Errorf("step %d, %+v: after a restart during an outage, found is %v", i, step, found)
		}
	}
	if resp, err := f.gateway.RoundTrip(httptest.NewRequest(http.MethodGet, "http://localhost:5000/v2/../../../api", nil)); err == nil {
		resp.Body.Close()
		t.Error("a layer's URL leaves the gateway")
	}
}
