package execute

import (
	"bytes"
	"context"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/node/cri"
	"github.com/proa-project/proa/internal/node/podlife"
)

// noisyRuntime fails every command with a megabyte on each stream, like an external runtime that
// knows no limit.
type noisyRuntime struct{ cri.Runtime }

func (noisyRuntime) ExecSync(context.Context, *runtimeapi.ExecSyncRequest) (*runtimeapi.ExecSyncResponse, error) {
	output := append([]byte("cause"), bytes.Repeat([]byte{0}, 1<<20)...)
	return &runtimeapi.ExecSyncResponse{ExitCode: 7, Stdout: output, Stderr: output}, nil
}

func TestHookErrorIsTruncated(t *testing.T) {
	hook := &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: []string{"sh", strings.Repeat("x", 1<<20)}}}
	pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "c", Lifecycle: &v1.Lifecycle{PostStart: hook}}}}}
	err := New(Config{Runtime: noisyRuntime{}}).runHook(t.Context(), Request{Pod: pod, Action: podlife.Action{Container: "c", Hook: podlife.PostStart}})
	if err == nil {
		t.Fatal("the hook succeeded")
	}
	if text := err.Error(); len(text) > maxHookError || !strings.Contains(text, "exited with 7: cause") {
		t.Errorf("%d bytes: %.200q", len(text), text)
	}
}
