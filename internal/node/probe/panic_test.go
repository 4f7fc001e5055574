package probe

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func TestPanicInAProbeIsReportedAndRetried(t *testing.T) {
	var calls atomic.Int32
	r, err := New(Config{Executor: executor(func(*runtimeapi.ExecSyncRequest) (*runtimeapi.ExecSyncResponse, error) {
		if calls.Add(1) == 1 {
			panic("poison")
		}
		return &runtimeapi.ExecSyncResponse{}, nil
	})})
	if err != nil {
		t.Fatal(err)
	}
	probe := &v1.Probe{PeriodSeconds: 1, ProbeHandler: v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"true"}}}}
	r.Sync(&v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "app", ReadinessProbe: probe}}}}, []Container{{Name: "app", ID: "1", Started: true}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var results []Result
	_ = r.Run(ctx, func(result Result) {
		if results = append(results, result); len(results) == 2 {
			cancel()
		}
	})
	if len(results) != 2 || results[0].Attempt != Unknown || !strings.Contains(results[0].Output, "poison") || results[1].Verdict != Success {
		t.Errorf("results: %+v", results)
	}
}
