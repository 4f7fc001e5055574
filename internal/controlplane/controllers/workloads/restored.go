package workloads

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/controlplane/controllers/podcontrol"
	podspec "github.com/proa-project/proa/internal/kube/pods"
)

// returnTime is how long a restored pod gets to become available again. It equals a Deployment's default progress deadline.
const returnTime = 10 * time.Minute

// isReturning reports whether an unavailable pod is only starting again after a restore, and shortens recheck to the end of
// that time. A rollout must not take such a pod for broken: its replacement would run the update on the restored data.
func isReturning(p *v1.Pod, now time.Time, recheck *time.Duration) bool {
	restored, err := time.Parse(time.RFC3339Nano, p.Annotations[podspec.RestoredAnnotation])
	left := restored.Add(returnTime).Sub(now)
	if err != nil || left <= 0 || left > 2*returnTime { // hosts' clocks differ, but not by that much
		return false
	}

	// Errors do not count, because containers fail until the restored pods that they depend on have started.
	unschedulable := func(c v1.PodCondition) bool { return c.Reason == v1.PodReasonUnschedulable }
	if podcontrol.IsTerminal(p) || slices.ContainsFunc(p.Status.Conditions, unschedulable) {
		return false
	}

	*recheck = podcontrol.ShorterDelay(*recheck, left)
	return true
}
