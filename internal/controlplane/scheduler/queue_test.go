package scheduler

import (
	"fmt"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"pgregory.net/rapid"
)

var start = time.Unix(1_800_000_000, 0)

func expectPop(t *testing.T, q *Queue, now time.Time, want string) {
	t.Helper()
	pod, ok := q.Pop(now)
	got := ""
	if ok {
		got = pod.Name
	}
	if got != want {
		t.Errorf("popped %q, want %q", got, want)
	}
}

func TestQueueOrder(t *testing.T) {
	q := NewQueue()
	for _, p := range []*v1.Pod{makePod("a", "1"), makePod("b", "1"), makePod("high", "1", priority(9))} {
		q.Set(p, true)
	}
	for _, want := range []string{"high", "a", "b", ""} {
		expectPop(t, q, start, want)
	}
}

func TestQueueRetriesOnlyOnRelevantChanges(t *testing.T) {
	q := NewQueue()
	for _, name := range []string{"short", "repelled"} {
		q.Set(makePod(name, "1"), true)
		q.Pop(start)
	}
	q.AddUnschedulable("short", NodeResourcesFit, start)
	q.AddUnschedulable("repelled", TaintToleration, start)
	expectPop(t, q, start, "")
	q.ClusterChanged(helpedByPodRemoval, nil)
	expectPop(t, q, start, "short")
	q.ClusterChanged(TaintToleration, func(*podInfo, Filters) bool { return false })
	expectPop(t, q, start, "")
	q.ClusterChanged(TaintToleration, nil)
	expectPop(t, q, start, "repelled")
}

func TestQueueBackoff(t *testing.T) {
	q := NewQueue()
	q.Set(makePod("again", "1"), true)
	for range 3 {
		q.Pop(start)
		q.AddUnschedulable("again", NodeResourcesFit, start)
		q.ClusterChanged(NodeResourcesFit, nil)
	}
	q.Set(makePod("new", "1"), true)
	expectPop(t, q, start.Add(time.Second), "new")   // a pod in backoff lets others go first
	expectPop(t, q, start.Add(time.Second), "again") // but is popped early if there are no others

	for range 4 { // errors have their own backoff
		q.AddFailed("again", start)
	}
	expectPop(t, q, start.Add(7*time.Second), "")
	if at, ok := q.NextDue(); !ok || !at.Equal(start.Add(8*time.Second)) {
		t.Errorf("wakes at %v", at)
	}
	expectPop(t, q, start.Add(8*time.Second), "again")
}

func TestQueueRetriesUnschedulablePodsAfterTimeout(t *testing.T) {
	q := NewQueue()
	q.Set(makePod("p", "1"), true)
	q.Pop(start)
	q.AddUnschedulable("p", NodeResourcesFit, start)
	expectPop(t, q, start.Add(maxUnschedulable-1), "")
	expectPop(t, q, start.Add(maxUnschedulable), "p")
}

// For any sequence of calls, no pod is lost, none is queued twice, and none returns after it was removed.
func TestQueueKeepsPods(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q, now := NewQueue(), start
		in := map[string]string{} // pod name: "queued" or "tried"
		pick := func() string { return fmt.Sprint("p", rapid.IntRange(0, 5).Draw(t, "pod")) }
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			switch name := pick(); rapid.IntRange(0, 6).Draw(t, "step") {
			case 0, 1:
				if in[name] == "" {
					in[name] = "queued"
				}
				q.Set(makePod(name, "1"), in[name] == "queued")
			case 2:
				q.Remove(makePod(name, "1").UID)
				delete(in, name)
			case 3:
				if p, ok := q.Pop(now); ok {
					if in[p.Name] != "queued" {
						t.Fatalf("%s popped, which is %q", p.Name, in[p.Name])
					}
					in[p.Name] = "tried"
				}
			case 4:
				if in[name] == "tried" {
					in[name] = "queued"
					q.AddUnschedulable(makePod(name, "1").UID, NodePorts, now)
				}
			case 5:
				if in[name] == "tried" {
					in[name] = "queued"
					q.AddFailed(makePod(name, "1").UID, now)
				}
			case 6:
				q.ClusterChanged(NodePorts, nil)
				now = now.Add(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds")) * time.Second)
			}
		}
		for {
			p, ok := q.Pop(now.Add(time.Hour))
			if !ok {
				break
			}
			if in[p.Name] != "queued" {
				t.Fatalf("%s popped, which is %q", p.Name, in[p.Name])
			}
			delete(in, p.Name)
		}
		for name, state := range in {
			if state == "queued" {
				t.Fatalf("%s is lost", name)
			}
		}
	})
}

func TestAttemptsAreCountedFromTheFirst(t *testing.T) {
	q := NewQueue()
	pod := makePod("a", "1")
	q.Set(pod, true)
	expectPop(t, q, start, "a")
	q.AddUnschedulable(pod.UID, 0, start)
	expectPop(t, q, start.Add(time.Hour), "a")
	if count, first := q.Attempts(pod.UID); count != 2 || !first.Equal(start) {
		t.Errorf("%d attempts since %v, want 2 since %v", count, first, start)
	}
}

func TestChangeEndsOnlyTheBackoffsThatMentionIt(t *testing.T) {
	q := NewQueue()
	for _, cause := range []string{"timeout", "webhook"} {
		pod := makePod(cause, "1")
		q.Set(pod, true)
		q.Pop(start)
		q.AddFailed(pod.UID, start)
		pod = pod.DeepCopy()
		pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodScheduled, Message: "a " + cause + " failed"}}
		q.Set(pod, false)
	}
	expectPop(t, q, start, "")
	q.RetryFailed("webhook", start)
	expectPop(t, q, start, "webhook")
	expectPop(t, q, start, "")
}
