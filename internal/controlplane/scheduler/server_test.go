package scheduler_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
	"github.com/proa-project/proa/internal/controlplane/scheduler"
	"github.com/proa-project/proa/internal/controlplane/scheduler/claims"
	"github.com/proa-project/proa/internal/kube/kubeclient"
	"github.com/proa-project/proa/internal/sys/waittest"
)

const ns = "default"

// cluster is a real API server with the scheduler. Its nodes exist only as objects.
type cluster struct {
	*apitest.Server
	Client    kubernetes.Interface // the test's; its writes reach the scheduler's caches in order
	t         testing.TB
	scheduler *scheduler.Scheduler
}

func start(t testing.TB) cluster {
	t.Helper()
	c := startServer(t)
	c.runScheduler()
	return c
}

// startServer returns a cluster whose scheduler does not run yet.
func startServer(t testing.TB, change ...func(*scheduler.Config)) cluster {
	t.Helper()
	if t, ok := t.(*testing.T); ok {
		t.Parallel()
	}
	return newCluster(t, apitest.Start(t), change...)
}

func withoutScheduler(t testing.TB, s *apitest.Server) cluster {
	t.Helper()
	if _, measured := t.(*testing.B); measured {
		return cluster{Server: s, Client: s.Client, t: t}
	}
	return cluster{Server: s, Client: s.OrderedClient(t), t: t}
}

func newCluster(t testing.TB, s *apitest.Server, change ...func(*scheduler.Config)) cluster {
	t.Helper()
	c := withoutScheduler(t, s)
	_, err := s.Client.CoreV1().ServiceAccounts(ns).Create(t.Context(), &v1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default"}}, metav1.CreateOptions{})
	c.must(err)
	ctx := t.Context()
	events := kubeclient.NewSeriesWriter(ctx, s.Client.EventsV1())
	factory := s.Server.Informers()
	allocator, err := claims.NewDeviceBinder(ctx, s.Client, factory, s.Server.API())
	c.must(err)
	binder, err := claims.NewVolumeBinder(s.Client, factory)
	c.must(err)
	config := scheduler.Config{
		Client: s.Client, Informers: factory, Clock: clock.RealClock{}, Devices: allocator, Volumes: binder,
		Recorder: events.Recorder(scheduler.Name),
	}
	for _, f := range change {
		f(&config)
	}
	sched, err := scheduler.New(config)
	c.must(err)
	c.scheduler = sched
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	return c
}

func (c cluster) runScheduler() {
	done := make(chan error, 1)
	go func() { done <- c.scheduler.Run(c.t.Context()) }()
	c.t.Cleanup(func() { c.must(<-done) })
}

func (c cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c cluster) addNode(name, cpu string, change ...func(*v1.Node)) {
	c.t.Helper()
	n := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{v1.LabelHostname: name}}, Status: v1.NodeStatus{
		Allocatable: v1.ResourceList{"cpu": resource.MustParse(cpu), "memory": resource.MustParse("1Gi"), "pods": resource.MustParse("10")}}}
	for _, f := range change {
		f(n)
	}
	c.createNode(n)
}

func (c cluster) createNode(n *v1.Node) {
	c.t.Helper()
	nodes := c.Client.CoreV1().Nodes()
	created, err := nodes.Create(c.t.Context(), n, metav1.CreateOptions{})
	c.must(err)
	created.Spec.Taints = n.Spec.Taints // the API server adds the not-ready taint, and no node agent removes it
	_, err = nodes.Update(c.t.Context(), created, metav1.UpdateOptions{})
	c.must(err)
}

func (c cluster) addPod(name, cpu string, change ...func(*v1.Pod)) {
	c.t.Helper()
	p := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "c", Image: "i", Resources: v1.ResourceRequirements{
		Requests: v1.ResourceList{"cpu": resource.MustParse(cpu)}}}}}}
	for _, f := range change {
		f(p)
	}
	c.createPod(p)
}

func (c cluster) createPod(p *v1.Pod) {
	c.t.Helper()
	_, err := c.Client.CoreV1().Pods(ns).Create(c.t.Context(), p, metav1.CreateOptions{})
	c.must(err)
}

func (c cluster) pod(name string) *v1.Pod {
	p, err := c.Client.CoreV1().Pods(ns).Get(c.t.Context(), name, metav1.GetOptions{})
	if err != nil {
		return &v1.Pod{}
	}
	return p
}

func (c cluster) condition(name string) v1.PodCondition {
	for _, condition := range c.pod(name).Status.Conditions {
		if condition.Type == v1.PodScheduled {
			return condition
		}
	}
	return v1.PodCondition{}
}

func (c cluster) eventually(what string, ok func() bool) {
	c.t.Helper()
	if waittest.Poll(30*time.Second, ok) {
		return
	}
	pods, _ := c.Client.CoreV1().Pods(ns).List(c.t.Context(), metav1.ListOptions{})
	for _, p := range pods.Items {
		c.t.Logf("pod %s on %q: %v", p.Name, p.Spec.NodeName, p.Status.Conditions)
	}
	c.t.Fatalf("never: %s", what)
}

func (c cluster) eventuallyOn(name, node string) {
	c.t.Helper()
	c.eventually(name+" is on "+node, func() bool { return c.pod(name).Spec.NodeName == node })
}

func TestPendingPodsAreExplainedAndRetried(t *testing.T) {
	c := start(t)
	c.addPod("p", "2")
	c.eventually("there are no nodes", func() bool { return c.condition("p").Message == "no nodes available to schedule pods" })
	c.addNode("small", "1")
	c.eventually("it reports the insufficient resource", func() bool {
		return strings.HasPrefix(c.condition("p").Message, "0/1 nodes are available: 1 Insufficient cpu.") && c.condition("p").Reason == v1.PodReasonUnschedulable
	})
	c.addNode("tainted", "4", func(n *v1.Node) { n.Spec.Taints = []v1.Taint{{Key: "own", Effect: v1.TaintEffectNoSchedule}} })
	c.eventually("every node reports a reason", func() bool {
		return fmt.Sprint(c.scheduler.Rejections(t.Context(), c.pod("p"))) == "[{small [Insufficient cpu]} {tainted [node(s) had untolerated taint(s)]}]"
	})
	c.addNode("large", "4")
	c.eventuallyOn("p", "large")
	if got := c.scheduler.Rejections(t.Context(), c.pod("p")); len(got) != 0 {
		t.Errorf("it has a node, and %v", got)
	}

	c.addPod("gated", "1", func(p *v1.Pod) { p.Spec.SchedulingGates = []v1.PodSchedulingGate{{Name: "example.com/gate"}} })
	if got := c.condition("gated").Reason; got != v1.PodReasonSchedulingGated {
		t.Errorf("reason %q", got)
	}
	p := c.pod("gated")
	p.Spec.SchedulingGates = nil
	_, err := c.Client.CoreV1().Pods(ns).Update(t.Context(), p, metav1.UpdateOptions{})
	c.must(err)
	c.eventually("the gate opens", func() bool { return c.pod("gated").Spec.NodeName != "" })

	c.addPod("foreign", "1m", func(p *v1.Pod) { p.Spec.SchedulerName = "other" })
	c.addPod("after", "1m")
	c.eventually("the next one is placed", func() bool { return c.pod("after").Spec.NodeName != "" })
	if got := c.pod("foreign"); got.Spec.NodeName != "" || len(got.Status.Conditions) != 0 {
		t.Errorf("another scheduler's pod was touched: %+v", got.Status)
	}
}

// addHighPriority creates a priority class, and returns a function that assigns it to a pod.
func (c cluster) addHighPriority() func(*v1.Pod) {
	c.t.Helper()
	_, err := c.Client.SchedulingV1().PriorityClasses().Create(c.t.Context(), &schedulingv1.PriorityClass{ObjectMeta: metav1.ObjectMeta{Name: "high"}, Value: 7}, metav1.CreateOptions{})
	c.must(err)
	return func(p *v1.Pod) { p.Spec.PriorityClassName = "high" }
}

func TestPreemptionOnServer(t *testing.T) {
	c := start(t)
	c.addNode("n", "2")
	keep := func(p *v1.Pod) { p.Finalizers = []string{"example.com/watched"} }
	c.addPod("low", "2", keep)
	c.eventuallyOn("low", "n")
	c.addPod("high", "1", c.addHighPriority())
	c.eventually("the node is nominated", func() bool { return c.pod("high").Status.NominatedNodeName == "n" })
	c.eventually("the pod in the way is ended", func() bool { return c.pod("low").DeletionTimestamp != nil })
	disrupted := false
	for _, condition := range c.pod("low").Status.Conditions {
		disrupted = disrupted || condition.Type == v1.DisruptionTarget && condition.Reason == v1.PodReasonPreemptionByScheduler
	}
	if !disrupted {
		t.Errorf("no DisruptionTarget: %+v", c.pod("low").Status.Conditions)
	}
	if got := c.pod("high").Spec.NodeName; got != "" {
		t.Errorf("it is on %s before there is room", got)
	}
	low := c.pod("low")
	low.Finalizers = nil
	_, err := c.Client.CoreV1().Pods(ns).Update(t.Context(), low, metav1.UpdateOptions{})
	c.must(err)
	zero := int64(0)
	c.must(c.Client.CoreV1().Pods(ns).Delete(t.Context(), "low", metav1.DeleteOptions{GracePeriodSeconds: &zero}))
	c.eventuallyOn("high", "n")
	if got := c.pod("high").Status.NominatedNodeName; got != "" {
		t.Errorf("still nominated: %s", got)
	}
}

// A pod that is scheduled elsewhere releases the reservation on its nominated node to waiting pods.
func TestNominationIsCleared(t *testing.T) {
	c := start(t)
	high := c.addHighPriority()
	c.addNode("large", "4")
	c.addPod("victim", "3")
	c.eventuallyOn("victim", "large")
	c.addNode("small", "2", func(n *v1.Node) { n.Status.Allocatable[v1.ResourceMemory] = resource.MustParse("1Mi") })
	c.addPod("other", "2", high, func(p *v1.Pod) {
		p.Spec.NodeSelector = map[string]string{v1.LabelHostname: "small"}
	})
	c.eventuallyOn("other", "small")
	c.addPod("preemptor", "2", high)
	c.eventually("the node is nominated", func() bool { return c.pod("preemptor").Status.NominatedNodeName == "large" })
	c.addPod("waiting", "1", func(p *v1.Pod) {
		p.Spec.Containers[0].Resources.Requests[v1.ResourceMemory] = resource.MustParse("2Mi")
	})
	c.eventually("it fits nowhere", func() bool { return c.condition("waiting").Status == v1.ConditionFalse })
	c.must(c.Client.CoreV1().Pods(ns).Delete(t.Context(), "other", *metav1.NewDeleteOptions(0)))
	c.eventuallyOn("preemptor", "small")
	c.eventuallyOn("waiting", "large")
}

// All pods of a burst are bound, and no node gets more than it can allocate.
func TestBurstIsSpread(t *testing.T) {
	c := start(t)
	for _, n := range []string{"a", "b", "c"} {
		c.addNode(n, "1")
	}
	for i := range 30 {
		c.addPod(fmt.Sprint("p", i), "100m")
	}
	on := map[string]int{}
	c.eventually("all are bound", func() bool {
		clear(on)
		pods, err := c.Client.CoreV1().Pods(ns).List(t.Context(), metav1.ListOptions{})
		c.must(err)
		for _, p := range pods.Items {
			on[p.Spec.NodeName]++
		}
		return on[""] == 0
	})
	for _, n := range []string{"a", "b", "c"} {
		if on[n] != 10 {
			t.Errorf("%d pods on %s, want 10", on[n], n)
		}
	}
}
