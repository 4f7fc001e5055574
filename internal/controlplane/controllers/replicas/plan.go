// Package replicas runs a number of identical pods. It is the common part of the ReplicaSet and
// ReplicationController controllers.
package replicas

import (
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/proa-project/proa/internal/controlplane/controllers/podcontrol"
)

const burst = podcontrol.MaxBurst

// Set is a ReplicaSet or a ReplicationController.
type Set struct {
	Object          podcontrol.Owner
	Replicas        int32
	MinReadySeconds int32
	Selector        labels.Selector
	Template        *v1.PodTemplateSpec
	Status          Status
}

// Status is the status of a ReplicaSet or ReplicationController.
type Status struct {
	Replicas, FullyLabeled, Ready, Available, Terminating int32

	ObservedGeneration int64
	Failure            *Failure // failure of the last attempt to create or delete pods
}

// Failure is the ReplicaFailure condition.
type Failure struct {
	Since           metav1.Time
	Reason, Message string
}

// step specifies how many pods to create, or which pods to delete.
type step struct {
	create int
	remove []*v1.Pod
}

// plan decides how many pods to create, or which to delete, to reach the desired replica count. The related pods are
// those of all ReplicaSets with the same controller; they affect only the deletion order.
func plan(s Set, active, related []*v1.Pod, now time.Time) step {
	if s.Object.GetDeletionTimestamp() != nil {
		return step{}
	}
	surplus := len(active) - int(s.Replicas)
	if surplus <= 0 {
		return step{create: min(-surplus, burst)}
	}
	surplus = min(surplus, burst)
	ordered := append([]*v1.Pod(nil), active...)
	if surplus < len(ordered) {
		podcontrol.SortForDeletion(ordered, related, now)
	}
	return step{remove: ordered[:surplus]}
}

// newStatus computes the status from the pods as they were before scaling, and from the scaling error, if any. It also
// returns the time until the next pod reaches minReadySeconds.
func newStatus(s Set, active []*v1.Pod, terminating int, failure error, now time.Time) (st Status, recheck time.Duration) {
	st = Status{Replicas: int32(len(active)), Terminating: int32(terminating), ObservedGeneration: s.Object.GetGeneration()}
	template := labels.SelectorFromSet(s.Template.Labels)
	for _, p := range active {
		if template.Matches(labels.Set(p.Labels)) {
			st.FullyLabeled++
		}
		if podcontrol.IsReady(p) {
			st.Ready++
		}
		available, in := podcontrol.IsAvailable(p, s.MinReadySeconds, now)
		if available {
			st.Available++
		}
		recheck = podcontrol.ShorterDelay(recheck, in)
	}
	if failure != nil {
		st.Failure = &Failure{Since: metav1.NewTime(now), Reason: "FailedCreate", Message: failure.Error()}
		if len(active) > int(s.Replicas) {
			st.Failure.Reason = "FailedDelete"
		}
		if s.Status.Failure != nil {
			st.Failure = s.Status.Failure
		}
	}
	return st, recheck
}
