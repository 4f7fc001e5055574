package loop

import (
	"log/slog"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/pods"
)

// After a rollback, the records of a stopped pod lack the mark of a restore that may be months old.
func TestAPodThatHasRunSinceARestoreDoesNotStartOver(t *testing.T) {
	restore := time.Date(2027, 1, 3, 9, 0, 0, 0, time.UTC)
	before, after := metav1.NewTime(restore.Add(-time.Hour)), metav1.NewTime(restore.Add(time.Hour))
	running := func(since metav1.Time) []v1.ContainerStatus {
		return []v1.ContainerStatus{{State: v1.ContainerState{Running: &v1.ContainerStateRunning{StartedAt: since}}}}
	}
	crashed := []v1.ContainerStatus{{LastTerminationState: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{StartedAt: after}}}}
	for name, c := range map[string]struct {
		status     v1.PodStatus
		startsOver bool
	}{
		"as restored":      {v1.PodStatus{ContainerStatuses: running(before)}, true},
		"started since":    {v1.PodStatus{ContainerStatuses: running(after)}, false},
		"crashing in init": {v1.PodStatus{InitContainerStatuses: crashed}, false},
		"finished since":   {v1.PodStatus{Phase: v1.PodSucceeded}, false},
	} {
		pod := &v1.Pod{Status: c.status}
		pod.Annotations = map[string]string{pods.RestoredAnnotation: restore.Format(time.RFC3339Nano)}
		w := &worker{loop: &Loop{cfg: Config{Log: slog.New(slog.DiscardHandler)}}}
		w.object, w.pod = pod, pod
		w.memory.StartTime = before.Time
		w.observed.Known = true

		if decided := w.followRestore(); !decided || w.orphaned != c.startsOver {
			t.Errorf("%s: decided: %t, starts over: %t, want %t", name, decided, w.orphaned, c.startsOver)
		}
	}
}
