package apiserver_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
)

// apiServiceYAML has an API served by a Service that does not exist.
const apiServiceYAML = `
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.wardle.example.com}
spec:
  group: wardle.example.com
  version: v1
  groupPriorityMinimum: 100
  versionPriority: 10
  insecureSkipTLSVerify: true
  service: {namespace: default, name: missing}
`

// countStatuses requests path repeatedly until ctx is canceled and at least one response has arrived. It returns the
// count of each status code.
func countStatuses(ctx context.Context, t *testing.T, config *rest.Config, path string) map[int]int {
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Error(err)
		return nil
	}
	defer client.CloseIdleConnections()
	counts := map[int]int{}
	for t.Context().Err() == nil && (ctx.Err() == nil || len(counts) == 0) {
		if r, err := client.Get(config.Host + path); err == nil {
			r.Body.Close()
			counts[r.StatusCode]++
		}
	}
	return counts
}

// TestNoPathIsMissingAfterRestart requests a custom resource and an aggregated API throughout a restart. The response
// must never be NotFound, which controllers interpret as "deleted".
func TestNoPathIsMissingAfterRestart(t *testing.T) {
	t.Parallel()
	const boat, wardle = "/apis/sea.example/v1/namespaces/default/boats/b", "/apis/wardle.example.com/v1/flunders"
	var s *apitest.Server
	var onStart func()
	s = apitest.Start(t, func(*apiserver.Config) {
		if onStart != nil {
			onStart()
		}
	})
	k := newKubectl(t, s)
	k.stdin(crdYAML, "apply", "-f", "-")
	k.awaitServed("boats.sea.example")
	contains(t, k.stdin(boatYAML, "apply", "-f", "-"), "boat.sea.example/b created")
	k.stdin(apiServiceYAML, "create", "-f", "-")

	var wg sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var boats, flunders map[int]int
	onStart = func() {
		config := s.TLSConfig(t, "admin", "system:masters")
		wg.Go(func() { boats = countStatuses(ctx, t, config, boat) })
		wg.Go(func() { flunders = countStatuses(ctx, t, config, wardle) })
	}
	s.Restart(t)
	for path, want := range map[string]string{boat: `"sails":2`, "/apis/sea.example/v1": "boats", "/apis": "sea.example"} {
		if got, err := s.Client.Discovery().RESTClient().Get().AbsPath(path).DoRaw(t.Context()); err != nil || !strings.Contains(string(got), want) {
			t.Errorf("once the server is ready, %s has no %s: %s, %v", path, want, got, err)
		}
	}
	cancel()
	wg.Wait()
	if boats[http.StatusNotFound] > 0 || boats[http.StatusOK] == 0 {
		t.Errorf("responses for a custom resource, by status: %v", boats)
	}
	if flunders[http.StatusServiceUnavailable] == 0 || len(flunders) != 1 {
		t.Errorf("responses for another server's API, by status: %v", flunders)
	}
}
