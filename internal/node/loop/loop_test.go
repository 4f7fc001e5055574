package loop

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// TestPodReturnsNewestWithName checks that logs and exec reach the new pod while its predecessor is still terminating.
func TestPodReturnsNewestWithName(t *testing.T) {
	l := &Loop{workers: map[types.UID]*worker{}}
	for i, uid := range []types.UID{"first", "second", "third"} {
		w := &worker{uid: uid, number: i + 1}
		w.latest.Store(&v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web", UID: uid}})
		l.workers[uid] = w
	}
	for range 20 { // maps have no order
		if p := l.Pod("default", "web"); p == nil || p.UID != "third" {
			t.Fatalf("got %v, want the third", p)
		}
	}
	if p := l.Pod("default", "other"); p != nil {
		t.Errorf("got %v, want none", p)
	}
}
