package scheduler

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

func TestUnschedulablePodsAreCountedByProfile(t *testing.T) {
	q := NewQueue()
	for uid, name := range map[types.UID]string{"a": Name, "b": "zones", "c": "zones", "d": "zones"} {
		q.Set(&v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: uid}, Spec: v1.PodSpec{SchedulerName: name}}, false)
		q.AddUnschedulable(uid, NodePorts, time.Time{})
	}
	q.AddUnschedulable("d", NodeAffinity, time.Time{})
	for name, want := range map[string]int{Name: 1, "zones": 2} {
		if got := q.countRejected(name, NodePorts); got != want {
			t.Errorf("%s has %d pods, want %d", name, got, want)
		}
	}
}
