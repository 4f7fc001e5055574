package scheduler

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestADeletedNomineeFreesItsNodeWithoutAnotherAttempt(t *testing.T) {
	nominee := makePod("nominee", "2", priority(1), func(p *v1.Pod) { p.Status.NominatedNodeName = "n" })
	s := idleScheduler(t, nominee, makePod("other", "2"))
	now := s.config.Clock.Now()
	s.queue.AddUnschedulable(nominee.UID, NodeResourcesFit, now)
	s.queue.AddUnschedulable("other", NodeResourcesFit, now)
	deleted := nominee.DeepCopy()
	deleted.DeletionTimestamp = &metav1.Time{Time: now}
	s.podChanged(nominee, deleted)
	if s.queue.Has(nominee.UID) || s.cluster.NominatedNode(nominee.UID) != "" {
		t.Error("the deleted pod is still queued or nominated")
	}
	expectPop(t, s.queue, now, "other")
}
