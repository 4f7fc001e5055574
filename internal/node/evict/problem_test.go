package evict

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
)

func TestProblemIsReportedWhilePressureBlocksPods(t *testing.T) {
	capacity, available := uint64(100<<30), uint64(3<<30)
	m, err := New(Config{
		Node: func(context.Context) (*statsapi.NodeStats, error) {
			return &statsapi.NodeStats{Fs: &statsapi.FsStats{CapacityBytes: &capacity, AvailableBytes: &available}}, nil
		},
		Summary:  func(context.Context) (*statsapi.Summary, error) { return &statsapi.Summary{}, nil },
		Pods:     func() []*v1.Pod { return nil },
		Evict:    func(*v1.Pod, Eviction) {},
		Pressure: func(map[v1.NodeConditionType]bool) {},
		Log:      slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	expect := func(want string) {
		t.Helper()
		if err := m.Problem(t.Context()); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("problem %v, want %q", err, want)
		}
	}
	reconcile := func(at time.Time) {
		t.Helper()
		if err := m.reconcile(t.Context(), at); err != nil {
			t.Fatal(err)
		}
	}
	expect("disk pressure: nodefs.available is 3.0 GiB, below the eviction threshold of 4.0 GiB")
	now := time.Now()
	reconcile(now)
	available = 50 << 30
	reconcile(now.Add(interval))
	expect("for up to 5m0s more")
	reconcile(now.Add(defaultTransition))
	expect("")
}
