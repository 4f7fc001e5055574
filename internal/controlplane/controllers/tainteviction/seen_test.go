package tainteviction

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestTaintsWithoutATime(t *testing.T) {
	start := time.Unix(1_800_000_000, 0)
	taint := v1.Taint{Key: "a", Effect: v1.TaintEffectNoExecute}
	seen := seenTaints{byNode: map[string][]v1.Taint{}}
	for _, c := range []struct {
		at     time.Duration
		taints []v1.Taint
		since  time.Duration
	}{
		{0, []v1.Taint{taint}, 0},
		{50 * time.Second, []v1.Taint{{Key: "b", Effect: v1.TaintEffectNoSchedule}, taint}, 0},
		{55 * time.Second, nil, 0},
		{58 * time.Second, []v1.Taint{taint}, 58 * time.Second}, // added again
	} {
		got := seen.update(&v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n"}, Spec: v1.NodeSpec{Taints: c.taints}}, start.Add(c.at))
		if len(c.taints) == 0 && len(got) > 0 || len(c.taints) > 0 && !got[0].TimeAdded.Time.Equal(start.Add(c.since)) {
			t.Errorf("after %v: %v", c.at, got)
		}
	}
}
