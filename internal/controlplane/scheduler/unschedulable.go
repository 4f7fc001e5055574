package scheduler

import (
	"context"
	"log/slog"
	"slices"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	corev1 "k8s.io/component-helpers/scheduling/corev1"

	"github.com/proa-project/proa/internal/kube/contain"
)

// handleUnschedulable tries to preempt lower-priority pods for a pod that fits nowhere, and requeues the pod.
func (s *Scheduler) handleUnschedulable(ctx context.Context, pod *v1.Pod, fitErr *FitError) {
	var found *Preemption
	nomination, nodeName := ClearNomination, ""
	if len(s.cluster.existingNodes()) > 0 {
		budgets, err := s.listers.budgets.List(labels.Everything())
		if err != nil {
			budgets = nil // reading from an informer's cache never fails
		}
		found, nomination = fitErr.Preempt(budgets, s.attempts)
	}
	if nomination == SetNomination {
		preemptionAttempts.Inc()
		preemptionVictims.Observe(float64(len(found.Victims)))
		nodeName = found.Node
		s.clearLowerNominations(pod, nodeName)
		go contain.Do(component, keyOf(pod), func() { s.evictVictims(ctx, pod, found) })
	}
	if nomination != KeepNomination && !s.nominate(pod, nodeName) {
		nomination = KeepNomination
	}
	if found != nil {
		s.cluster.SetVictims(pod.UID, found.Victims)
	}
	claims := fitErr.placement.request.Claims
	go contain.Do(component, keyOf(pod), func() { s.deallocateClaims(ctx, pod, claims) })
	s.queue.AddUnschedulable(pod.UID, fitErr.FailedFilters(), s.config.Clock.Now())
	s.reporter.report(pod, statusUpdate{v1.PodReasonUnschedulable, fitErr.Error(), nomination, nodeName})
}

func (s *Scheduler) deallocateClaims(ctx context.Context, pod *v1.Pod, claims []PodClaims) {
	for _, c := range claims {
		if d, ok := c.(ClaimDeallocator); ok {
			if err := d.Deallocate(ctx); err != nil && ctx.Err() == nil {
				slog.Warn("Deallocating a pod's claims failed", "pod", pod.Namespace+"/"+pod.Name, "err", err)
			}
		}
	}
}

// nominate sets the pod's nominated node, or clears it if nodeName is empty. If that frees resources on the previously
// nominated node, it retries the pods that may now fit there.
func (s *Scheduler) nominate(pod *v1.Pod, nodeName string) (changed bool) {
	before := s.cluster.NominatedNode(pod.UID)
	if changed = s.cluster.Nominate(pod, nodeName); changed && before != "" {
		s.nodeStateChanged(helpedByPodRemoval, before)
	}
	return changed
}

// clearLowerNominations clears the nominations of lower-priority pods on the node and requeues them, because they will
// no longer get the resources they were waiting for.
func (s *Scheduler) clearLowerNominations(pod *v1.Pod, nodeName string) {
	for _, p := range slices.Clone(s.cluster.nodes[nodeName].nominees) {
		if p.priority >= corev1.PodPriority(pod) {
			continue
		}
		s.cluster.Nominate(p.Pod, "")
		s.queue.Activate(p.UID)
		s.reporter.report(p.Pod, statusUpdate{nomination: ClearNomination})
	}
}

// evictVictims deletes the victims of a preemption.
func (s *Scheduler) evictVictims(ctx context.Context, pod *v1.Pod, p *Preemption) {
	for _, victim := range p.Victims {
		if victim.DeletionTimestamp != nil {
			continue
		}
		patchStatus(ctx, s.config.Client, victim, map[string]any{"conditions": []v1.PodCondition{{
			Type: v1.DisruptionTarget, Status: v1.ConditionTrue, Reason: v1.PodReasonPreemptionByScheduler,
			Message:            Name + ": preempting to accommodate a higher priority pod",
			LastTransitionTime: metav1.NewTime(s.config.Clock.Now()), ObservedGeneration: victim.Generation,
		}}})
		err := s.config.Client.CoreV1().Pods(victim.Namespace).Delete(ctx, victim.Name, metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(victim.UID))})
		switch {
		case err == nil:
			s.config.Recorder.Eventf(victim, v1.EventTypeNormal, "Preempted", "Preempted by pod %s on node %s", pod.UID, p.Node)
		case !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) && ctx.Err() == nil:
			slog.Warn("Preempting a pod failed", "pod", victim.Namespace+"/"+victim.Name, "err", err)
			s.send(ctx, keyOf(pod), func() {
				s.cluster.SetVictims(pod.UID, nil)
				s.queue.ClusterChanged(AllFilters, nil) // let all unschedulable pods be tried again
			})
			return
		}
	}
}
