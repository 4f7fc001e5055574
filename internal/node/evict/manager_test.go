package evict

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
)

func TestPodsLimitEvictsOnePodAtATime(t *testing.T) {
	var all []*v1.Pod
	summary := &statsapi.Summary{}
	for i, name := range []metav1.ObjectMeta{{UID: "small"}, {UID: "large"}} {
		memory := &statsapi.MemoryStats{WorkingSetBytes: new(uint64(i+1) << 20)}
		all = append(all, &v1.Pod{ObjectMeta: name, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "app"}}}})
		summary.Pods = append(summary.Pods, statsapi.PodStats{
			PodRef: statsapi.PodReference{UID: string(name.UID)}, Memory: memory, Containers: []statsapi.ContainerStats{{Name: "app", Memory: memory}},
		})
	}
	var evictions []Eviction
	m, err := New(Config{
		Node:       func(context.Context) (*statsapi.NodeStats, error) { return &statsapi.NodeStats{}, nil },
		Summary:    func(context.Context) (*statsapi.Summary, error) { return summary, nil },
		PodsMemory: func() (Observation, bool) { return Observation{Capacity: 1 << 30, Available: 1 << 20}, true },
		Pods:       func() []*v1.Pod { return all },
		Evict:      func(_ *v1.Pod, e Eviction) { evictions = append(evictions, e) },
		Pressure:   func(map[v1.NodeConditionType]bool) {},
		Log:        slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	reconcile := func(want int) {
		t.Helper()
		now = now.Add(interval)
		if err := m.reconcile(t.Context(), now); err != nil || len(evictions) != want {
			t.Fatalf("evictions %+v, want %d; %v", evictions, want, err)
		}
	}
	reconcile(1)
	reconcile(1) // the first pod is still stopping
	all[1].Status.Phase = v1.PodFailed
	releasing := true
	m.cfg.Releasing = func(types.UID) bool { return releasing }
	reconcile(1) // its emptyDir is being removed
	releasing = false
	reconcile(2)
	first := evictions[0]
	if first.UID != "large" || evictions[1].UID != "small" || first.Annotations["starved_resource"] != "memory" || first.Annotations["offending_containers_usage"] != "2Mi" {
		t.Errorf("evictions: %+v", evictions)
	}
}

func TestPressureIsReportedAndGarbageRemovedWithoutASummary(t *testing.T) {
	limits := v1.ResourceRequirements{Limits: v1.ResourceList{v1.ResourceEphemeralStorage: resource.MustParse("1Gi")}}
	pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "app", Resources: limits}}}}
	full := &statsapi.NodeStats{Fs: &statsapi.FsStats{CapacityBytes: new(uint64(10 << 30)), AvailableBytes: new(uint64(1 << 20))}}
	hung := errors.New("the runtime has not responded")
	var reported, reclaimed bool
	m, err := New(Config{
		Node:     func(context.Context) (*statsapi.NodeStats, error) { return full, nil },
		Summary:  func(context.Context) (*statsapi.Summary, error) { return nil, hung },
		Pods:     func() []*v1.Pod { return []*v1.Pod{pod} },
		Evict:    func(*v1.Pod, Eviction) { t.Error("a pod is evicted although no usage is known") },
		Reclaim:  func(context.Context) error { reclaimed = true; return nil },
		Pressure: func(conditions map[v1.NodeConditionType]bool) { reported = conditions[v1.NodeDiskPressure] },
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := m.reconcile(t.Context(), time.Now()); !errors.Is(err, hung) || !reported || !reclaimed {
		t.Errorf("got %v, DiskPressure %t, reclaimed %t; want the summary's error and both", err, reported, reclaimed)
	}
}

func TestImageThresholdsApplyOnceTheImageDiskIsKnown(t *testing.T) {
	// 12% is between the default thresholds of nodefs and imagefs.
	disk := &statsapi.FsStats{CapacityBytes: new(uint64(1000)), AvailableBytes: new(uint64(120))}
	node := &statsapi.NodeStats{Fs: disk, Runtime: &statsapi.RuntimeStats{ImageFs: disk}}
	var separate, pressure bool
	m, err := New(Config{
		Node:     func(context.Context) (*statsapi.NodeStats, error) { return node, nil },
		Summary:  func(context.Context) (*statsapi.Summary, error) { return &statsapi.Summary{}, nil },
		Pods:     func() []*v1.Pod { return nil },
		Evict:    func(*v1.Pod, Eviction) {},
		Pressure: func(conditions map[v1.NodeConditionType]bool) { pressure = conditions[v1.NodeDiskPressure] },
		Log:      slog.New(slog.DiscardHandler),

		ImageDiskThresholds: ImageDiskDefaults(Options{}),
		HasImageDisk:        func() bool { return separate },
	})
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []bool{false, true} {
		separate = want
		if err := m.Problem(t.Context()); (err != nil) != want {
			t.Errorf("separate image disk %t: got the problem %v, want one only with that disk", separate, err)
		}
		if err := m.reconcile(t.Context(), time.Now()); err != nil || pressure != want {
			t.Errorf("separate image disk %t: got DiskPressure %t, want %t (%v)", separate, pressure, want, err)
		}
	}
}
