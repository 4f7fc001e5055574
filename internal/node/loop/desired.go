package loop

import (
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/saturate"
	"github.com/proa-project/proa/internal/node/podlife"
)

// desiredState derives the desired state from the API object and a pending eviction. A pod without an object is stopped
// within its own grace period.
func desiredState(pod *v1.Pod, gone bool, evict *podlife.Desired) podlife.Desired {
	switch {
	case gone:
		return podlife.Desired{Stop: podlife.StopOrphaned, Grace: gracePeriod(pod)}
	case pod.DeletionTimestamp != nil:
		return podlife.Desired{Stop: podlife.StopDeleted, Grace: gracePeriod(pod)}
	case evict != nil:
		return *evict
	}
	return podlife.Desired{}
}

// gracePeriod returns the grace period of the deletion, or else that of the spec.
func gracePeriod(pod *v1.Pod) time.Duration {
	seconds := int64(30)
	switch {
	case pod.DeletionGracePeriodSeconds != nil:
		seconds = *pod.DeletionGracePeriodSeconds
	case pod.Spec.TerminationGracePeriodSeconds != nil:
		seconds = *pod.Spec.TerminationGracePeriodSeconds
	}
	return saturate.Seconds(max(seconds, 0))
}
