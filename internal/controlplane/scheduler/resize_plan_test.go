package scheduler

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// growingFrom makes a pod one that runs with less CPU than its spec requests.
func growingFrom(cpu string) func(*v1.Pod) {
	return func(p *v1.Pod) {
		granted := v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}
		p.Status.ContainerStatuses = []v1.ContainerStatus{
			{Name: "c", AllocatedResources: granted, Resources: &v1.ResourceRequirements{Requests: granted}},
		}
		p.Status.Conditions = []v1.PodCondition{{Type: v1.PodResizePending, Status: v1.ConditionTrue, Reason: v1.PodReasonDeferred}}
	}
}

func TestPlanResize(t *testing.T) {
	const (
		noRoom    = "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: "
		noVictims = noRoom + "1 No preemption victims found for pod resize."
	)
	low, lower := makePod("low", "1", priority(2)), makePod("lower", "1", priority(1))
	leaving := makePod("leaving", "2", func(p *v1.Pod) {
		p.DeletionTimestamp = &metav1.Time{}
		p.Status.Conditions = []v1.PodCondition{{Type: v1.DisruptionTarget, Status: v1.ConditionTrue, Reason: v1.PodReasonPreemptionByScheduler}}
	})
	for name, c := range map[string]struct {
		others, preempted []*v1.Pod
		policy            v1.PreemptionPolicy
		disabledBy        []string
		want              string
	}{
		"room":                       {others: []*v1.Pod{low}, want: "fits"},
		"the least important leaves": {others: []*v1.Pod{low, lower}, want: "victims: lower."},
		"equal priority":             {others: []*v1.Pod{makePod("peer", "2", priority(5))}, want: noVictims},
		"too little to gain":         {others: []*v1.Pod{makePod("peer", "2", priority(5)), low}, want: noRoom + "1 Insufficient cpu."},
		"another's wish is no use":   {others: []*v1.Pod{makePod("waiting", "3", growingFrom("1"))}, want: "fits"},
		"never":                      {others: []*v1.Pod{low, lower}, policy: v1.PreemptNever, want: "preemptionPolicy=Never"},
		"disabled":                   {others: []*v1.Pod{low, lower}, disabledBy: []string{"admin"}, want: "resize preemption disabled"},
		"a victim terminates":        {others: []*v1.Pod{leaving}, want: "terminating pod"},
		"the cache lags":             {others: []*v1.Pod{low, lower}, preempted: []*v1.Pod{lower}, want: "terminating pod"},
	} {
		cluster := NewCluster()
		cluster.SetNode(makeNode("idle", "8"))
		cluster.SetNode(makeNode("n", "4", tainted("new", v1.TaintEffectNoSchedule), func(n *v1.Node) {
			n.Spec.PodPreemptionPolicy = &v1.NodePodPreemptionPolicy{DisableResizePreemption: c.disabledBy}
		}))
		pod := makePod("p", "3", on("n"), priority(5), growingFrom("1"), withPort(80))
		pod.Spec.PreemptionPolicy = &c.policy
		cluster.SetPod(pod)
		for _, other := range c.others {
			on("n")(other)
			cluster.SetPod(other)
		}

		before := cluster.nodes["n"].requested
		plan := cluster.PlanResize(PodRequest{Pod: pod}, nil, c.preempted)
		got := plan.Message
		if plan.Fits {
			got = "fits"
		} else if plan.Preemption != nil {
			got = "victims: " + names(plan.Preemption.Victims) + "."
		}
		if !strings.Contains(got, c.want) || !cluster.nodes["n"].requested.equal(before) {
			t.Errorf("%s: got %q, want %q and an unchanged cache", name, got, c.want)
		}
	}
}
