package register

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func TestRecursiveReadOnlyFollowsTheHandler(t *testing.T) {
	var r Registrar
	if !r.RecursiveReadOnly("") {
		t.Error("mounts are downgraded before the runtime has responded")
	}
	r.state.Features = &v1.NodeFeatures{}
	r.state.Handlers = runtimeHandlers([]*runtimeapi.RuntimeHandler{
		{Features: &runtimeapi.RuntimeHandlerFeatures{RecursiveReadOnlyMounts: true}},
		{Name: "without", Features: &runtimeapi.RuntimeHandlerFeatures{}},
		{Name: "silent"},
	})
	for handler, want := range map[string]bool{"": true, "without": false, "silent": false, "unknown": false} {
		if got := r.RecursiveReadOnly(handler); got != want {
			t.Errorf("handler %q: got %t", handler, got)
		}
	}
}
