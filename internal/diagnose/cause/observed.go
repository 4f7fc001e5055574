package cause

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/diagnose/explain"
	"github.com/proa-project/proa/internal/kube/observation"
)

// suspect is an observed failure that would still occur in the cluster's current state.
type suspect struct {
	finding           // about the pod; with Severity Progress if the failure should end by itself
	roots   []finding // errors of other objects that cause it
	seen    observation.Observation
	clues   []string // words with which a log would report it
	common  bool     // healthy applications often do the same
}

// suspects explains a pod's observations, and omits those whose cause has been fixed.
func (e *engine) suspects(r explain.Report) (all []suspect) {
	p := r.Pod
	var denied []observation.Observation
	for _, seen := range r.Observed.Observations {
		var s *suspect
		switch seen.Kind {
		case observation.Unresolved:
			s = e.unresolved(p, seen, r.Observed.Domain)
		case observation.Dropped:
			s = e.dropped(p, seen.Failure)
		case observation.Rejected:
			s = e.rejected(p, seen.Failure)
		case observation.Syscall:
			s = deniedSyscall(p, seen.Container, seen.Name)
		case observation.Throttled:
			s = throttled(p, seen.Failure)
		case observation.Forbidden:
			denied = append(denied, seen)
		}
		if s != nil && !slices.ContainsFunc(all, func(old suspect) bool { return old.Subject == s.Subject && old.What == s.What }) {
			s.seen = seen
			all = append(all, *s)
		}
	}
	return slices.Concat(all, e.deniedRequests(r, denied), e.loggedSyscalls(r))
}

// withObserved adds what was observed to a pod's own findings. An observation that explains a symptom precedes it, and
// replaces it if the log agrees. If the user named the pod, every symptom is kept and the other observations are notes.
func (e *engine) withObserved(r explain.Report, own []finding, named bool) []finding {
	var causes, doubts, notes []finding
	var replaced []string
	all := e.weighAll(r, own)
	for _, w := range all {
		f := w.finding
		if !named {
			f.Object = refOf(r.Pod)
		}
		if w.seen.Count > 0 {
			f.Because = lines(f.Because, fmt.Sprintf("seen %s, last %s ago", explain.Count(w.seen.Count, "time"), explain.Duration(max(e.Now.Sub(w.seen.Last), 0))))
		}
		switch {
		case w.weight == unrelated, w.weight == possible && all[0].weight > possible:
			f.Severity, f.Because = explain.Info, lines(f.Because, "this is harmless if the application does not depend on it")
			notes = append(notes, f)
		case w.weight == possible, w.symptom.Subject == all[0].symptom.Subject && (w.weight < all[0].weight || w.line < all[0].line):
			f.Severity, f.Because = explain.Warning, lines(f.Because, "this may be unrelated to the pod's failure")
			doubts = append(doubts, f)
		default:
			if f.Severity = explain.Error; w.weight == confirmed && !named {
				f.Subject, f.Log, f.Because = w.symptom.Subject, w.symptom.Log, lines(f.Because, "as a result, it "+w.symptom.What)
				replaced = append(replaced, w.symptom.Subject)
			}
			causes = append(append(causes, w.roots...), f)
		}
	}
	own = slices.DeleteFunc(slices.Clone(own), func(f finding) bool {
		return showsFailure(f) && slices.Contains(replaced, f.Subject) ||
			f.Reason == reasonDNSBlocked && slices.ContainsFunc(slices.Concat(causes, doubts), func(o finding) bool { return o.What == lookupsDropped })
	})
	for i := range own {
		if len(causes) > 0 && showsFailure(own[i]) && own[i].Subject == all[0].symptom.Subject {
			own[i].Remedy = "" // it would treat the symptom
		}
	}
	if !named {
		notes = nil
	}
	return slices.Concat(causesFirst(append(own, causes...)), doubts, notes) // a mistake in the pod's own spec stays first
}

// observedInJob explains a failed Job whose pods were deleted, as after a deadline or with restartPolicy OnFailure.
func (e *engine) observedInJob(j *batchv1.Job) (found []finding) {
	key := observation.Pod{Namespace: j.Namespace, Name: observation.AnyPod, UID: string(j.UID)}
	record, known := e.Observed[key]
	if !known {
		e.needs.Observed = append(e.needs.Observed, key)
	}
	p := &v1.Pod{ObjectMeta: j.Spec.Template.ObjectMeta, Spec: j.Spec.Template.Spec}
	p.Namespace, p.Name = j.Namespace, j.Name
	for _, s := range e.suspects(explain.Report{Pod: p, Observed: record}) {
		if s.Severity = explain.Error; s.common {
			s.Severity, s.Because = explain.Warning, lines(s.Because, "this may be unrelated to the Job's failure")
		}
		found = append(append(found, s.roots...), s.finding)
	}
	return found
}

// weight is how well a suspect explains a symptom.
type weight int

const (
	unrelated weight = iota
	possible
	probable
	confirmed
)

type weighed struct {
	suspect
	symptom finding
	weight  weight
	line    int // the last log line that reports it, counted from 1
}

// weighAll pairs each suspect with the symptom that it explains best, and returns the most convincing first.
func (e *engine) weighAll(r explain.Report, own []finding) (all []weighed) {
	for _, s := range e.suspects(r) {
		best := weighed{suspect: s}
		for _, symptom := range own {
			if weight, line := e.weigh(r.Pod, s, symptom); weight > best.weight {
				best = weighed{s, symptom, weight, line}
			}
		}
		all = append(all, best)
	}
	slices.SortStableFunc(all, func(a, b weighed) int { return cmp.Or(int(b.weight-a.weight), b.line-a.line) })
	return all
}

// showsFailure reports whether f is a symptom, or will be one after its grace period.
func showsFailure(f finding) bool {
	if f.Severity == explain.Progress {
		f.Severity = explain.Error
	}
	return f.IsSymptom()
}

func (e *engine) weigh(p *v1.Pod, s suspect, symptom finding) (w weight, line int) {
	if !showsFailure(symptom) || p.DeletionTimestamp != nil || s.Subject != "" && s.Subject != symptom.Subject || s.seen.Last.Before(relevantSince(p, symptom)) {
		return unrelated, 0
	}
	switch w, line = weighLog(s, symptom.Log); {
	case s.seen.Kind == observation.Throttled && symptom.Reason == explain.Crash:
		w = possible
	case s.seen.Kind == observation.Throttled:
		w = confirmed
	}
	// A pod that is still starting has a problem only if it keeps retrying something that will keep failing.
	stuck := w >= probable && s.Severity != explain.Progress && s.seen.Last.Sub(s.seen.First) >= explain.Patience
	if !symptom.IsProblem() && (!stuck || w < confirmed && symptom.Reason != explain.InitRunning) {
		return unrelated, 0
	}
	return w, line
}

// relevantSince returns the time before which nothing can have caused a symptom: the start of the container's failed run
// or, after a long run, some minutes before the failure.
func relevantSince(p *v1.Pod, symptom finding) time.Time {
	const lookBack, tolerance = 5 * time.Minute, 2 * time.Second
	started, failed := time.Time{}, symptom.Since
	for _, s := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		switch exit := cmp.Or(s.State.Terminated, s.LastTerminationState.Terminated); {
		case s.Name != symptom.Subject:
		case s.State.Running != nil && (exit == nil || symptom.Reason == explain.NotReady):
			started = s.State.Running.StartedAt.Time
		case exit != nil:
			started, failed = exit.StartedAt.Time, exit.FinishedAt.Time
		}
	}
	if failed.Sub(started) > lookBack {
		return failed.Add(-lookBack)
	}
	return started.Add(-tolerance)
}
