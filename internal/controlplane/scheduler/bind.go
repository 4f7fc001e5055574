package scheduler

import (
	"context"
	"log/slog"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/informer"
)

// bind runs in its own goroutine. It binds the pod's claims first, then the pod.
func (s *Scheduler) bind(ctx context.Context, pod *v1.Pod, nodeName string, reserved reservations, a attempt) {
	bindingBegan := s.config.Clock.Now()
	err := contain.Run(component, keyOf(pod), func() error { return s.bindClaimsAndPod(ctx, pod, nodeName, reserved) })
	if err == nil {
		bindingDuration.Observe(s.config.Clock.Since(bindingBegan).Seconds())
		s.countScheduled(a)
		s.config.Recorder.Eventf(pod, v1.EventTypeNormal, "Scheduled", "Successfully assigned %s/%s to %s", pod.Namespace, pod.Name, nodeName)
		return
	}
	if ctx.Err() != nil {
		return
	}
	s.countAttempt(resultError, a.began)
	s.send(ctx, keyOf(pod), func() {
		reserved.release()
		s.forgetAssumed(pod, err)
	})
}

func (s *Scheduler) bindClaimsAndPod(ctx context.Context, pod *v1.Pod, nodeName string, reserved reservations) error {
	if err := reserved.bind(ctx); err != nil {
		return err
	}
	select {
	case s.bindSlots <- struct{}{}:
		defer func() { <-s.bindSlots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	return s.config.Client.CoreV1().Pods(pod.Namespace).Bind(ctx, &v1.Binding{
		ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
		Target:     v1.ObjectReference{Kind: "Node", Name: nodeName},
	}, metav1.CreateOptions{})
}

// forgetAssumed removes an assumed pod from the cache after its binding failed. The pod is requeued unless it was
// deleted or bound by another component.
func (s *Scheduler) forgetAssumed(pod *v1.Pod, err error) {
	s.cluster.RemovePod(pod.UID)
	s.queue.ClusterChanged(helpedByPodRemoval, nil)
	now, lost := informer.Pods(s.config.Informers).Lister().Pods(pod.Namespace).Get(pod.Name)
	if lost != nil || now.UID != pod.UID {
		s.queue.Remove(pod.UID)
		return
	}
	s.podChanged(now, now)
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		s.queue.AddFailed(pod.UID, s.config.Clock.Now())
	} else if s.queue.Has(pod.UID) {
		s.retryAfterError(now, err)
	}
}

// retryAfterError reports an error that is unrelated to whether the pod fits, and requeues the pod with backoff.
func (s *Scheduler) retryAfterError(pod *v1.Pod, err error) {
	slog.Warn("Scheduling failed", "pod", keyOf(pod), "err", err)
	s.queue.AddFailed(pod.UID, s.config.Clock.Now())
	s.reporter.report(pod, statusUpdate{reason: v1.PodReasonSchedulerError, message: err.Error()})
}
