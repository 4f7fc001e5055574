package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/runtime/crifake"
)

func TestACheckpointNeedsItsOwnPermission(t *testing.T) {
	r := newRig(t, crifake.Program{})
	r.denied["checkpoint"] = true

	resp, err := r.client(identities.client).Post(r.base+"/checkpoint/ns/p/c", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	want := "alice[team system:authenticated] create n1/checkpoint"
	if got := strings.Join(r.asked, "; "); resp.StatusCode != http.StatusForbidden || got != want {
		t.Errorf("%s after the reviews %q, want 403 after %q", resp.Status, got, want)
	}
}

// checkpointRecorder remembers the last request for a checkpoint.
type checkpointRecorder struct {
	Runtime
	request *runtimeapi.CheckpointContainerRequest
}

func (c *checkpointRecorder) CheckpointContainer(
	_ context.Context, request *runtimeapi.CheckpointContainerRequest,
) (*runtimeapi.CheckpointContainerResponse, error) {
	c.request = request
	return &runtimeapi.CheckpointContainerResponse{}, nil
}

func TestCheckpointsHaveTheKubeletsResponses(t *testing.T) {
	r := newRig(t, crifake.Program{})
	runtime := &checkpointRecorder{Runtime: r.runtime}
	dir := t.TempDir() + "/checkpoints"
	server, err := New(Config{Authorize: AlwaysAllow, Pods: podList{r.pod}, Runtime: runtime, Checkpoints: dir})
	if err != nil {
		t.Fatal(err)
	}

	items := `^\{"items":\["` + regexp.QuoteMeta(dir) + `/checkpoint-p_ns-c-\d{4}-\d\d-\d\dT[-+:Z\d]+\.tar"\]\}`
	for _, c := range []struct {
		path    string
		status  int
		body    string
		timeout int64 // 0 if the runtime is not called
	}{
		{"ns/p/c", 200, items, 120},
		{"ns/p/c?timeout=1", 200, items, 120},
		{"ns/p/c?timeout=x&timeout=600", 200, items, 600},
		{"ns/p/c?timeout=x", 404, "^cannot parse value of timeout parameter", 0},
		{"ns/p/c?timeout=-1", 500, `^checkpointing of ns/p/c failed \(`, 0},
		{"ns/q/c", 404, "^pod does not exist", 0},
		{"ns/p/d", 404, "^container d does not exist", 0},
		{"ns/p/late", 500, `^checkpointing of ns/p/late failed \(`, 0},
	} {
		runtime.request = nil
		w := httptest.NewRecorder()
		server.Trusted().ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/checkpoint/"+c.path, nil))

		if w.Code != c.status || !regexp.MustCompile(c.body).MatchString(w.Body.String()) {
			t.Errorf("%s: %d %q, want %d %q", c.path, w.Code, w.Body, c.status, c.body)
		}
		if got := runtime.request; got.GetTimeout() != c.timeout || got != nil && got.ContainerId != r.id {
			t.Errorf("%s: the runtime got %v, want the timeout %d", c.path, got, c.timeout)
		}
	}
}
