package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/proa-project/proa/internal/node/static"
)

// next returns the next event of the watch as text.
func next(t *testing.T, w watch.Interface) (string, *v1.Pod) {
	t.Helper()
	select {
	case e, open := <-w.ResultChan():
		if !open {
			return "CLOSED", nil
		}
		p := e.Object.(*v1.Pod)
		return fmt.Sprintf("%s %s %s", e.Type, p.Name, p.Status.Phase), p
	case <-time.After(20 * time.Second):
		t.Fatal("no event")
		return "", nil
	}
}

// until reads events up to the wanted one and returns those before it.
func until(t *testing.T, w watch.Interface, want string) (before []string) {
	t.Helper()
	for len(before) < 50 {
		got, _ := next(t, w)
		if got == want {
			return before
		}
		before = append(before, got)
	}
	t.Fatalf("never %q: %q", want, before)
	return nil
}

func quiet(t *testing.T, w watch.Interface) {
	t.Helper()
	select {
	case e := <-w.ResultChan():
		t.Errorf("an event too many: %+v", e)
	case <-time.After(300 * time.Millisecond):
	}
}

// TestWatchPods checks what watchers receive during a pod's lifecycle.
func TestWatchPods(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.start()
	f.eventually("the agent knows its pods", f.agent.PodsKnown)
	pods, w := f.agent.WatchPods()
	defer w.Stop()
	if len(pods) != 0 {
		t.Errorf("pods: %v", pods)
	}
	f.create(pod("web", v1.Container{Name: "app"}))
	if got, p := next(t, w); got != "ADDED web Pending" || len(p.Spec.Containers) != 1 {
		t.Errorf("first: %s %+v", got, p)
	}
	for _, e := range until(t, w, "MODIFIED web Running") {
		if e != "MODIFIED web Pending" {
			t.Errorf("before it runs: %s", e)
		}
	}
	f.eventually("ready", func() bool { return f.ready("web") })

	labelled := f.get("web").DeepCopy()
	labelled.Labels = map[string]string{"tier": "front"}
	if _, err := f.client.CoreV1().Pods("default").Update(context.Background(), labelled, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	for labels := map[string]string(nil); labels["tier"] != "front"; { // the statuses up to Ready may come first
		got, p := next(t, w)
		if got != "MODIFIED web Running" {
			t.Fatalf("another label: %s %+v", got, p)
		}
		labels = p.Labels
	}
	quiet(t, w)
	onlyVersion := f.get("web").DeepCopy()
	onlyVersion.ResourceVersion, onlyVersion.ManagedFields = "12345", []metav1.ManagedFieldsEntry{{Manager: "somebody"}}
	if _, err := f.client.CoreV1().Pods("default").Update(context.Background(), onlyVersion, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	quiet(t, w)

	f.delete("web", 1)
	for _, e := range until(t, w, "DELETED web ") {
		if !strings.HasPrefix(e, "MODIFIED web ") {
			t.Errorf("before it is gone: %s", e)
		}
	}
	f.eventually("gone", func() bool { return f.get("web") == nil && len(f.agent.Pods()) == 0 })
	quiet(t, w)
}

// TestWatchFinishedPods checks that a pod that has finished is reported as deleted once to each watcher, also to one that
// came when it had finished.
func TestWatchFinishedPods(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.start()
	f.eventually("the agent knows its pods", f.agent.PodsKnown)
	_, early := f.agent.WatchPods()
	defer early.Stop()
	job := pod("job", v1.Container{Name: "app"})
	job.Spec.RestartPolicy = v1.RestartPolicyNever
	f.create(job)
	until(t, early, "MODIFIED job Running")
	f.runtime.Exit(f.containers()[0].Id, 0)
	before := until(t, early, "DELETED job ")
	if len(before) == 0 || before[len(before)-1] != "MODIFIED job Succeeded" {
		t.Errorf("before it has terminated: %q", before)
	}
	pods, late := f.agent.WatchPods()
	defer late.Stop()
	if len(pods) != 1 || pods[0].Status.Phase != v1.PodSucceeded {
		t.Errorf("pods: %v", pods)
	}
	f.delete("job", 0)
	until(t, late, "DELETED job ")
	f.eventually("gone", func() bool { return f.get("job") == nil && len(f.agent.Pods()) == 0 })
	quiet(t, early)
	quiet(t, late)
}

// TestWatchStaticPods checks that a static pod is seen as itself, not as its mirror pod.
func TestWatchStaticPods(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	source := make(manifests)
	f.source, f.mirrors = source, &static.MirrorPods{Client: f.client, Node: func() *v1.Node { return testNode }}
	f.start()
	if f.agent.PodsKnown() {
		t.Error("the agent reports that it knows its pods before it has the static ones")
	}
	own := staticPod("web")
	source <- []*v1.Pod{own}
	f.eventually("the agent knows its pods", f.agent.PodsKnown)
	pods, w := f.agent.WatchPods()
	defer w.Stop()
	if len(pods) != 1 || pods[0].UID != own.UID {
		t.Fatalf("pods: %v", pods)
	}
	f.eventually("the mirror is ready", func() bool { return f.ready("web") })
	source <- nil
	for _, e := range until(t, w, "DELETED web ") {
		if !strings.HasPrefix(e, "MODIFIED web ") {
			t.Errorf("before it is gone: %s", e)
		}
	}
}

// TestWatchDropsSlowWatchers checks that a watcher that takes no events holds up no pod, and learns that it missed some.
func TestWatchDropsSlowWatchers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.start()
	f.eventually("the agent knows its pods", f.agent.PodsKnown)
	_, slow := f.agent.WatchPods()
	for i := range 40 { // each has three events or more
		f.create(pod(fmt.Sprintf("p%d", i), v1.Container{Name: "app"}))
	}
	f.eventually("all are ready", func() bool {
		for i := range 40 {
			if !f.ready(fmt.Sprintf("p%d", i)) {
				return false
			}
		}
		return true
	})
	events := 0
	for range slow.ResultChan() { // ends when the watcher was dropped
		events++
	}
	if events != 100 {
		t.Errorf("%d events before the end, want 100", events)
	}
	slow.Stop()
}
