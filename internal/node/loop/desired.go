package loop

import (
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/saturate"
	"github.com/proa-project/proa/internal/node/podlife"
)

// desiredState derives the desired state from the API object and a pending eviction. A pod whose API object is gone
// still gets its grace period.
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

// gracePeriod returns deletionGracePeriodSeconds if set, otherwise terminationGracePeriodSeconds.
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
