package scheduler

import (
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/utils/ptr"
)

// ResizePlan is the decision on a pod whose node has deferred its resize.
type ResizePlan struct {
	Fits       bool        // the node has the room, and will notice
	Preemption *Preemption // the pods to delete, or nil
	Message    string      // why the resize does not fit
}

// PlanResize decides how to make room for the resize of an assigned pod. Only CPU and memory count, because the pod stays
// where it is. preempted are earlier victims, which the cache may not show as terminating yet.
func (c *Cluster) PlanResize(r PodRequest, budgets []*policyv1.PodDisruptionBudget, preempted []*v1.Pod) ResizePlan {
	own, assigned := c.pods[r.Pod.UID]
	if !assigned || own.node.object == nil {
		return ResizePlan{}
	}
	if policy := own.node.object.Spec.PodPreemptionPolicy; policy != nil && len(policy.DisableResizePreemption) > 0 {
		return resizeRejected([]Reason{{Text: "node had resize preemption disabled"}}, "")
	}

	r.info = own.podInfo
	p := c.newPlacement(r)
	p.filters = []filter{filterResize}
	n := withoutDeferredGrowth(own)
	reasons := p.filter(n)
	switch waiting := (nominee{assignedPod: *own, victims: preempted}); {
	case len(reasons) == 0:
		return ResizePlan{Fits: true}
	case !r.profile().PostFilters["DefaultPreemption"]:
		return resizeRejected(reasons, "")
	case ptr.Deref(own.Spec.PreemptionPolicy, "") == v1.PreemptNever:
		return resizeRejected(reasons, "not eligible due to preemptionPolicy=Never.")
	case waiting.awaitsVictims():
		return resizeRejected(reasons, "not eligible due to a terminating pod on the assigned node.")
	}

	found, remaining := p.selectVictims(n, budgets)
	if found == nil {
		if slices.Equal(remaining, reasonNoVictims) {
			remaining = []Reason{{Text: "No preemption victims found for pod resize"}}
		}
		return resizeRejected(reasons, assignedNodeMessage(remaining))
	}
	outcome := fmt.Sprintf("found potential victims for pod resize on node %s, preempting %d victims", n.name, len(found.Victims))
	plan := resizeRejected(reasons, outcome)
	plan.Preemption = found
	return plan
}

func resizeRejected(reasons []Reason, preemption string) ResizePlan {
	message := assignedNodeMessage(reasons)
	if preemption != "" {
		message += " preemption: " + preemption
	}
	return ResizePlan{Message: message}
}

// assignedNodeMessage counts one node, because a running pod cannot use the others.
func assignedNodeMessage(reasons []Reason) string {
	counts := map[string]int{}
	for _, r := range reasons {
		counts[r.Text] = 1
	}
	return availableMessage(1, counts)
}

func filterResize(p *placement, n *node) []Reason {
	want, all, used := &p.pod.requests, &n.allocatable, &n.requested
	return memoryShortage.add(cpuShortage.add(nil, want.cpu, all.cpu, used.cpu), want.memory, all.memory, used.memory)
}

// withoutDeferredGrowth returns a copy of the pod's node without the pod. As on the node itself, the other pods count
// with what they have been granted, not with what they are waiting for.
func withoutDeferredGrowth(own *assignedPod) *node {
	n := &node{}
	n.copyFrom(own.node)
	n.removePod(own.podInfo)
	for _, other := range slices.Clone(n.pods) {
		if !resourcehelper.IsPodResizeDeferred(other.Pod) {
			continue
		}
		// The library leaves out the spec of a pod whose resize is infeasible.
		pod, granted := *other.Pod, *other
		pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodResizePending, Reason: v1.PodReasonInfeasible}}
		granted.requests, granted.nonZeroRequests = requestsOf(&pod)
		n.removePod(other)
		n.addPod(&granted)
	}
	return n
}
