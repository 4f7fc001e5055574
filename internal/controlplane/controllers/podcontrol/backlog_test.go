package podcontrol

import (
	"errors"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/contain"
)

func TestBacklogCountsOnlyPodsThatDoNotRun(t *testing.T) {
	for name, c := range map[string]struct {
		backlog              backlog
		phase                v1.PodPhase
		pods, podBytes, room int
	}{
		"below the limit":      {normalBacklog, v1.PodPending, 4999, 500, 1},
		"at the limit":         {normalBacklog, v1.PodPending, 5000, 500, 0},
		"running pods":         {normalBacklog, v1.PodRunning, 6000, 500, 5000},
		"failed pods":          {normalBacklog, v1.PodFailed, 6000, 500, 5000},
		"large pods":           {normalBacklog, v1.PodPending, 2, 1 << 20, 30},
		"memory pressure":      {pressureBacklog, v1.PodPending, 100, 500, 0},
		"failed with pressure": {pressureBacklog, v1.PodFailed, 500, 500, 0},
		"always a few":         {shortBacklog, v1.PodRunning, 6000, 3 << 20, minPending},
	} {
		existing := slices.Repeat([]*v1.Pod{{Status: v1.PodStatus{Phase: c.phase}}}, c.pods)
		if room, err := c.backlog.room(existing, c.podBytes); room != c.room || (err != nil) != (room == 0) {
			t.Errorf("%s: room for %d, %v; want %d", name, room, err, c.room)
		}
	}
}

func TestPanicsOfParallelWritesReachTheReconcileLoop(t *testing.T) {
	for name, fanOut := range map[string]func() error{
		"SlowStart":  func() error { _, err := SlowStart(3, func(int) error { panic("bug") }); return err },
		"InParallel": func() error { return InParallel(make([]int, 2*maxBatch), func(int) error { panic("bug") }) },
	} {
		if _, ok := errors.AsType[*contain.PanicError](contain.Run("test", "ns/a", fanOut)); !ok {
			t.Errorf("%s lost the panic", name)
		}
	}
}
