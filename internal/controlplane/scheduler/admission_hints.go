package scheduler

import (
	"slices"
	"strings"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/kube/informer"
)

// admissionLag is the time that the API server's caches get to see a change.
const admissionLag = 50 * time.Millisecond

// admissionHandlers end the backoff of a binding that a webhook or a policy has rejected, when that one changes.
func (s *Scheduler) admissionHandlers() []eventHandler {
	retry := func(term string) { s.queue.RetryFailed(term, s.config.Clock.Now().Add(admissionLag)) }
	governs := func(resource, term string) eventHandler {
		shared := s.config.Informers.Informer(admissionv1.SchemeGroupVersion.WithResource(resource))
		return eventHandler{shared, func(_, _ any) { retry(term) }, func(any) { retry(term) }}
	}
	endpointsChanged := func(old, now any) {
		if slice := now.(*discoveryv1.EndpointSlice); readyEndpoints(now) > readyEndpoints(old) {
			retry("//" + slice.Labels[discoveryv1.LabelServiceName] + "." + slice.Namespace + ".svc")
		}
	}
	return []eventHandler{
		governs("mutatingwebhookconfigurations", "webhook"), governs("validatingwebhookconfigurations", "webhook"),
		governs("validatingadmissionpolicies", "AdmissionPolicy"), governs("validatingadmissionpolicybindings", "AdmissionPolicy"),
		{informer.EndpointSlices(s.config.Informers).Informer(), endpointsChanged, func(any) {}},
	}
}

func readyEndpoints(o any) (count int) {
	if slice, ok := o.(*discoveryv1.EndpointSlice); ok {
		for _, e := range slice.Endpoints {
			if ptr.Deref(e.Conditions.Ready, true) {
				count++
			}
		}
	}
	return count
}

// RetryFailed makes the failed pods whose status mentions the term due by the given time, and resets their backoff.
func (q *Queue) RetryFailed(term string, by time.Time) {
	for _, p := range slices.Clone(q.errorBackoff.list) {
		if p.due.After(by) && slices.ContainsFunc(p.Status.Conditions, func(c v1.PodCondition) bool { return strings.Contains(c.Message, term) }) {
			q.detach(p)
			p.due, p.errors = by, 0
			q.moveTo(&q.errorBackoff, p, "ClusterChange")
		}
	}
}
