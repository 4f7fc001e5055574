package scheduler

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// nominee is a pod that waits for preempted pods to leave its nominated node.
type nominee struct {
	assignedPod
	victims []*v1.Pod // pods being preempted to make room for this pod

	extra []v1.ExtraNodeAllocatableResource // what its devices would consume of the node
}

// Nominate reserves a node's resources for a pod that is waiting for preempted pods to terminate. An empty node name
// clears the reservation. Nominate reports whether anything changed.
func (c *Cluster) Nominate(pod *v1.Pod, nodeName string) (changed bool) {
	if c.NominatedNode(pod.UID) == nodeName {
		return false
	}
	c.removeNomination(pod.UID)
	if nodeName != "" {
		p := &nominee{assignedPod: assignedPod{newPodInfo(pod), c.node(nodeName)}}
		c.nominated[pod.UID] = p
		p.node.nominees = append(p.node.nominees, p.podInfo)
		c.nodeChanged(p.node)
	}
	return true
}

// UpdateNominee refreshes the labels and requests with which a nominated pod occupies its node.
func (c *Cluster) UpdateNominee(pod *v1.Pod) {
	if p, ok := c.nominated[pod.UID]; ok {
		i := slices.Index(p.node.nominees, p.podInfo)
		p.podInfo = newPodInfo(pod)
		counted := p.withExtra(p.node.name, p.extra)
		p.requests, p.nonZeroRequests = counted.requests, counted.nonZeroRequests
		p.node.nominees[i] = p.podInfo
		c.nodeChanged(p.node)
	}
}

// setNomineeExtra makes a nominated pod reserve the extra resources too.
func (c *Cluster) setNomineeExtra(pod *v1.Pod, extra []v1.ExtraNodeAllocatableResource) {
	if p, ok := c.nominated[pod.UID]; ok {
		p.extra = extra
		c.UpdateNominee(pod)
	}
}

// NominatedNode returns the name of the node that is reserved for a pod; "" if there is none.
func (c *Cluster) NominatedNode(uid types.UID) string {
	if p, ok := c.nominated[uid]; ok {
		return p.node.name
	}
	return ""
}

// SetVictims records the pods being preempted for a nominated pod. This prevents a second preemption before the
// informer shows the victims as terminating.
func (c *Cluster) SetVictims(uid types.UID, victims []*v1.Pod) {
	if p, ok := c.nominated[uid]; ok {
		p.victims = victims
	}
}

func (c *Cluster) removeNomination(uid types.UID) {
	if p, ok := c.nominated[uid]; ok {
		delete(c.nominated, uid)
		p.node.nominees = slices.DeleteFunc(p.node.nominees, func(other *podInfo) bool { return other == p.podInfo })
		c.nodeChanged(p.node)
		c.removeIfUnused(p.node)
	}
}

// awaitsVictims reports whether pods that were preempted are still on the nominated node.
func (p *nominee) awaitsVictims() bool {
	return slices.ContainsFunc(p.node.pods, func(other *podInfo) bool {
		if other.DeletionTimestamp != nil {
			return other.priority < p.priority && wasPreempted(other.Pod)
		}
		return slices.ContainsFunc(p.victims, func(victim *v1.Pod) bool { return victim.UID == other.UID })
	})
}

func wasPreempted(pod *v1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool {
		return c.Type == v1.DisruptionTarget && c.Status == v1.ConditionTrue && c.Reason == v1.PodReasonPreemptionByScheduler
	})
}

// goesBefore reports whether the nominated pod p takes precedence over another pod that is being scheduled.
func (p *podInfo) goesBefore(other *podInfo) bool {
	return p.priority >= other.priority && p.UID != other.UID
}
