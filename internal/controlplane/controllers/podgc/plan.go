package podgc

import (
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
	message    string
}

// plan returns the pods to delete. missing has the time since which each missing node does not exist.
func plan(pods []*v1.Pod, missing map[string]time.Time, now time.Time) []removal {
	var removals []removal
	var done []*v1.Pod
	for _, p := range pods {
		since, gone := missing[p.Spec.NodeName]
		switch {
		case p.Spec.NodeName != "" && gone && now.Sub(since) >= missingGrace:
			removals = append(removals, removal{p, !isTerminal(p), "PodGC: node no longer exists"})
		case p.Spec.NodeName == "" && p.DeletionTimestamp != nil:
			removals = append(removals, removal{p, !isTerminal(p), "PodGC: unscheduled pod was deleted"})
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

func isTerminal(p *v1.Pod) bool {
	return p.Status.Phase == v1.PodSucceeded || p.Status.Phase == v1.PodFailed
}
