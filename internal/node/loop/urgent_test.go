package loop

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	testingclock "k8s.io/utils/clock/testing"

	"github.com/proa-project/proa/internal/kube/fake"
)

func waiting(reason string) v1.ContainerStatus {
	return v1.ContainerStatus{Name: "c", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: reason}}}
}

var (
	runs = v1.ContainerStatus{Name: "c", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}
	over = v1.ContainerStatus{Name: "c", State: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}}
)

func TestIsUrgent(t *testing.T) {
	condition := func(c v1.PodConditionType, is v1.ConditionStatus) v1.PodStatus {
		return v1.PodStatus{Conditions: []v1.PodCondition{{Type: c, Status: is}}}
	}
	with := func(c v1.ContainerStatus) v1.PodStatus {
		return v1.PodStatus{ContainerStatuses: []v1.ContainerStatus{c}}
	}
	again := waiting("ContainerCreating")
	again.RestartCount = 1
	made := waiting("ContainerCreating")
	made.ContainerID, made.ImageID = "proa://1", "sha256:2"
	for name, c := range map[string]struct {
		before, after v1.PodStatus
		want          bool
	}{
		"nothing":                  {v1.PodStatus{}, v1.PodStatus{}, false},
		"pending, as it was":       {v1.PodStatus{}, v1.PodStatus{Phase: v1.PodPending}, false},
		"running":                  {v1.PodStatus{Phase: v1.PodPending}, v1.PodStatus{Phase: v1.PodRunning}, true},
		"a generation seen":        {v1.PodStatus{}, v1.PodStatus{ObservedGeneration: 2}, false},
		"an address":               {v1.PodStatus{}, v1.PodStatus{PodIP: "1.2.3.4", PodIPs: []v1.PodIP{{IP: "1.2.3.4"}}}, false},
		"resources before a start": {v1.PodStatus{}, v1.PodStatus{Resources: &v1.ResourceRequirements{}}, false},
		"resized":                  {v1.PodStatus{Phase: v1.PodRunning}, v1.PodStatus{Phase: v1.PodRunning, Resources: &v1.ResourceRequirements{}}, true},
		"evicted":                  {v1.PodStatus{}, v1.PodStatus{Reason: "Evicted"}, true},
		"a first unready":          {v1.PodStatus{}, condition(v1.PodReady, v1.ConditionFalse), false},
		"ready":                    {condition(v1.PodReady, v1.ConditionFalse), condition(v1.PodReady, v1.ConditionTrue), true},
		"no longer ready":          {condition(v1.PodReady, v1.ConditionTrue), condition(v1.PodReady, v1.ConditionFalse), true},
		"sandbox":                  {v1.PodStatus{}, condition(v1.PodReadyToStartContainers, v1.ConditionTrue), false},
		"disruption":               {v1.PodStatus{}, condition(v1.DisruptionTarget, v1.ConditionTrue), true},
		"being made":               {v1.PodStatus{}, with(waiting("ContainerCreating")), false},
		"made":                     {with(waiting("ContainerCreating")), with(made), false},
		"behind init containers":   {v1.PodStatus{}, with(waiting("PodInitializing")), false},
		"no image":                 {with(waiting("ContainerCreating")), with(waiting("ErrImagePull")), true},
		"image after all":          {with(waiting("ErrImagePull")), with(waiting("ContainerCreating")), true},
		"container runs":           {with(waiting("ContainerCreating")), with(runs), true},
		"container ended":          {with(runs), with(over), true},
		"made again":               {with(over), with(again), true},
		"init container ended":     {v1.PodStatus{InitContainerStatuses: []v1.ContainerStatus{runs}}, v1.PodStatus{InitContainerStatuses: []v1.ContainerStatus{over}}, true},
		"ephemeral container runs": {v1.PodStatus{}, v1.PodStatus{EphemeralContainerStatuses: []v1.ContainerStatus{runs}}, true},
	} {
		if got := isUrgent(&c.before, &c.after); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// TestMergesStatusPatches checks that changes in quick succession during a pod's start are sent as
// one patch, that a pod that stays in an intermediate state gets that state reported, and that the
// next such patch waits a second.
func TestMergesStatusPatches(t *testing.T) {
	client, sent := fake.NewClientset(), make(chan string, 10)
	var mu sync.Mutex
	object, latest := aPod(), v1.PodStatus{}
	object.ResourceVersion = "1"
	client.PrependReactor("patch", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
		mu.Lock()
		defer mu.Unlock()
		object = &v1.Pod{ObjectMeta: object.ObjectMeta, Status: latest}
		object.ResourceVersion += "0"
		sent <- string(a.(clienttesting.PatchAction).GetPatch())
		return true, object, nil
	})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	clk := testingclock.NewFakeClock(time.Unix(1000, 0))
	s := NewStatusManager(ctx, client, clk, slog.New(slog.DiscardHandler))
	defer s.Wait()
	defer cancel()
	set := func(status v1.PodStatus) {
		mu.Lock()
		latest = status
		known := object
		mu.Unlock()
		s.Set(known, status, false)
	}
	pass := func(d time.Duration) {
		for !clk.HasWaiters() && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
		clk.Step(d)
	}
	receive := func(want string) {
		t.Helper()
		select {
		case got := <-sent:
			if got != want {
				t.Fatalf("sent %s, want %s", got, want)
			}
		case <-ctx.Done():
			t.Fatal("nothing was sent")
		}
	}
	set(v1.PodStatus{HostIP: "1.1.1.1"})
	pass(mergeWindow - 1)
	set(v1.PodStatus{HostIP: "1.1.1.1", Phase: v1.PodRunning})
	receive(`{"metadata":{"uid":"u"},"status":{"hostIP":"1.1.1.1","phase":"Running"}}`)

	set(v1.PodStatus{HostIP: "1.1.1.1", Phase: v1.PodRunning, PodIP: "2.2.2.2"})
	pass(mergeWindow)
	select {
	case got := <-sent:
		t.Fatalf("too early: %s", got)
	default:
	}
	pass(minInterval)
	receive(`{"metadata":{"uid":"u"},"status":{"podIP":"2.2.2.2"}}`)

	passing := v1.PodStatus{HostIP: "1.1.1.1", Phase: v1.PodFailed, PodIP: "2.2.2.2"}
	s.Set(object, passing, true)
	pass(mergeWindow) // a transient status waits for the next one
	select {
	case got := <-sent:
		t.Fatalf("too early: %s", got)
	default:
	}
	passing.Phase, passing.HostIP = v1.PodRunning, "4.4.4.4"
	set(passing)
	pass(minInterval)
	receive(`{"metadata":{"uid":"u"},"status":{"hostIP":"4.4.4.4"}}`)

	set(v1.PodStatus{HostIP: "3.3.3.3", Phase: v1.PodRunning, PodIP: "2.2.2.2"})
	if err := s.Flush(ctx, "u"); err != nil || len(sent) > 0 {
		t.Errorf("a flush waits for what presses alone: %v, %d sent", err, len(sent))
	}
}

func TestWindowGrowsInABurst(t *testing.T) {
	now := time.Unix(1000, 0)
	p := pendingStatus{object: &v1.Pod{}, status: v1.PodStatus{HostIP: "1.1.1.1"}, unsentSince: now}
	for others, want := range map[int]time.Duration{0: 250 * time.Millisecond, 15: time.Second, 500: 3 * time.Second} {
		if got := p.delay(now, others); got != want {
			t.Errorf("with %d other pods the status waits %s, want %s", others, got, want)
		}
	}
	if p.status.Phase = v1.PodRunning; p.delay(now, 500) != 0 {
		t.Error("the status of a running pod waits")
	}
}

func TestTheGenerationOfADeletionWaitsForTheFinalStatus(t *testing.T) {
	now := time.Unix(1000, 0)
	pod := &v1.Pod{Status: v1.PodStatus{Phase: v1.PodRunning, ObservedGeneration: 1}}
	pod.DeletionTimestamp = &metav1.Time{Time: now}
	p := pendingStatus{object: pod, sent: pod.Status, status: v1.PodStatus{Phase: v1.PodRunning, ObservedGeneration: 2}, unsentSince: now}
	if got := p.delay(now, 0); got != 3*time.Second {
		t.Errorf("the new generation waits %s, want 3s", got)
	}
	p.status.Phase = v1.PodSucceeded
	if got := p.delay(now, 0); got != 0 {
		t.Errorf("the final status waits %s, want no delay", got)
	}
}

func TestAnOverwrittenStatusIsRestoredAfterADelay(t *testing.T) {
	condition := func(c v1.PodConditionType) v1.PodCondition { return v1.PodCondition{Type: c, Status: v1.ConditionTrue} }
	scheduled, ready, foreign := condition(v1.PodScheduled), condition(v1.PodReady), condition("Test")
	for name, c := range map[string]struct {
		before, after []v1.PodCondition // the node's conditions, before and after another client replaces them all
		wait          time.Duration
	}{
		"before the first patch":    {[]v1.PodCondition{scheduled}, []v1.PodCondition{scheduled}, mergeWindow},
		"after a patch":             {[]v1.PodCondition{ready, scheduled}, []v1.PodCondition{ready, scheduled}, minInterval},
		"with a change on the node": {[]v1.PodCondition{scheduled}, []v1.PodCondition{ready, scheduled}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pod := aPod()
				pod.Status.Conditions = []v1.PodCondition{scheduled}
				client := fake.NewClientset(pod)
				s, stop := sender(t, client)
				defer stop()
				s.Set(pod, v1.PodStatus{Conditions: c.before}, false)
				synctest.Wait()

				pod = aPod()
				pod.Status.Conditions = []v1.PodCondition{foreign}
				if _, err := client.CoreV1().Pods("ns").UpdateStatus(t.Context(), pod, metav1.UpdateOptions{}); err != nil {
					t.Fatal(err)
				}
				expect := func(when string, want []v1.PodCondition) {
					synctest.Wait()
					got, err := client.CoreV1().Pods("ns").Get(t.Context(), "p", metav1.GetOptions{})
					if err != nil || !slices.Equal(got.Status.Conditions, want) {
						t.Fatalf("%s: conditions %v, want %v; %v", when, got.Status.Conditions, want, err)
					}
				}
				merged := append([]v1.PodCondition{foreign}, c.after...)
				s.Set(pod, v1.PodStatus{Conditions: merged}, false)
				if c.wait > 0 {
					time.Sleep(c.wait - time.Nanosecond)
					expect("before the delay ends", pod.Status.Conditions)
					time.Sleep(time.Nanosecond)
				}
				expect("after the delay", merged)
			})
		})
	}
}
