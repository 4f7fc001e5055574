package podgc

import (
	"slices"
	"sort"
	"time"

	v1 "k8s.io/api/core/v1"
)

// maxTerminated is how many terminated pods are kept for their logs and status (terminated-pod-gc-threshold).
const maxTerminated = 12500

// missingGrace is how long a node may be missing before its pods are deleted.
const missingGrace = 40 * time.Second

// removal is a pod to delete.
type removal struct {
	pod *v1.Pod
	// markFailed sets the phase to Failed first, because no node agent will report how the pod ended.
	markFailed bool
	message    string // message for the pod's DisruptionTarget condition, which is left unchanged if this is empty
}

// plan returns the pods to delete. missing[name] is when a node was first found not to exist; nodeNamed returns nil for
// such nodes.
func plan(pods []*v1.Pod, missing map[string]time.Time, nodeNamed func(string) *v1.Node, now time.Time) []removal {
	var removals []removal
	var done []*v1.Pod
	for _, p := range pods {
		since, gone := missing[p.Spec.NodeName]
		switch {
		case p.Spec.NodeName != "" && gone && now.Sub(since) >= missingGrace:
			removals = append(removals, removal{p, !isTerminal(p), "PodGC: node no longer exists"})
		case p.Spec.NodeName == "" && p.DeletionTimestamp != nil:
			removals = append(removals, removal{p, !isTerminal(p), "PodGC: unscheduled pod was deleted"})
		case awaitsNode(p) && isOutOfService(nodeNamed(p.Spec.NodeName)):
			removals = append(removals, removal{pod: p, markFailed: !isTerminal(p)})
		case isTerminal(p) && p.DeletionTimestamp == nil:
			done = append(done, p)
		}
	}
	if len(done) <= maxTerminated {
		return removals
	}
	sort.Slice(done, func(i, j int) bool { return done[i].CreationTimestamp.Before(&done[j].CreationTimestamp) })
	for _, p := range done[:len(done)-maxTerminated] {
		removals = append(removals, removal{pod: p})
	}
	return removals
}

// awaitsNode reports whether a deleted pod waits for its node agent to confirm that it has stopped.
func awaitsNode(p *v1.Pod) bool {
	confirmed := isTerminal(p) && p.DeletionGracePeriodSeconds != nil && *p.DeletionGracePeriodSeconds == 0
	return p.DeletionTimestamp != nil && !confirmed
}

// isOutOfService reports whether a node is not ready and has the out-of-service taint. The taint alone is not enough: a
// ready node still runs its containers and stops them itself.
func isOutOfService(n *v1.Node) bool {
	return n != nil &&
		slices.ContainsFunc(n.Spec.Taints, func(t v1.Taint) bool { return t.Key == v1.TaintNodeOutOfService }) &&
		!slices.ContainsFunc(n.Status.Conditions, func(c v1.NodeCondition) bool { return c.Type == v1.NodeReady && c.Status == v1.ConditionTrue })
}

func isTerminal(p *v1.Pod) bool {
	return p.Status.Phase == v1.PodSucceeded || p.Status.Phase == v1.PodFailed
}
