package podlife

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/podwait"
)

// Decide returns what to do next for one pod. The same input always gives the same output.
func Decide(in Input) Output {
	d := &decision{in: in, mem: in.Memory.Clone()}
	d.run()
	slices.Sort(d.out.Cancel)
	d.out.Cancel = slices.Compact(d.out.Cancel)
	d.out.Memory = d.mem
	d.out.Phase = d.mem.Phase
	return d.out
}

// decision holds the state of one call of Decide.
type decision struct {
	in         Input
	mem        Memory
	out        Output
	containers []*containerState
}

func (d *decision) run() {
	d.followClock()
	if d.mem.StartTime.IsZero() {
		d.mem.StartTime = d.in.Now
		if t := d.in.Pod.Status.StartTime; t != nil {
			d.mem.StartTime = t.Time
		}
	}
	if !d.in.Observed.Known {
		d.waitFor("", "the initial state from the runtime", time.Time{})
		return
	}
	d.updateAllocation()
	d.loadContainers()
	d.resume()
	d.applyOutcomes()
	d.applyStopRequest()
	d.admit()
	d.enforceDeadline()
	d.restartAll()
	d.detectCompletion()
	switch {
	case d.mem.Stop != nil:
		d.stopContainers()
		if d.allStopped() {
			d.release()
		}
	case d.mem.Admitted && d.mem.RestartAll == nil:
		d.prepare()
		d.startEphemeralContainers()
		if d.runInitContainers() {
			d.runMainContainers()
		}
		d.applyAllocation()
	}
	d.collectGarbage()
	d.setWaiting()
	d.reportRunningRetries()
	d.mem.Phase = d.phase()
	d.saveContainers()
}

// phase derives the pod's phase from the observed and persisted state.
func (d *decision) phase() Phase {
	sb := d.sandbox()
	switch {
	case d.out.Forget:
		return Done
	case d.mem.Stop != nil && !d.allStopped():
		return Stopping
	case d.mem.Stop != nil && !d.released():
		return Releasing
	case d.mem.Stop != nil:
		return Done
	case !d.mem.Admitted:
		return Admitting
	case sb == nil || d.in.Observed.Volumes != Present || !d.claimsReady():
		return Preparing
	case d.mem.InitializedSandbox != sb.ID:
		return Initializing
	}
	return Running
}

// request adds an action to the output unless it is in progress already or is in backoff.
func (d *decision) request(a Action) {
	if _, busy := d.in.InFlight[a.ID]; busy {
		return
	}
	if r, ok := d.mem.Retries[a.ID]; ok && r.At.After(d.in.Now) {
		d.waitForRetry(a, r, r.At)
		return
	}
	for _, other := range d.out.Actions {
		if other.ID == a.ID {
			return
		}
	}
	d.out.Actions = append(d.out.Actions, a)
	d.logReason(a.Reason, subject(a), string(a.Kind), a.Why)
}

func subject(a Action) string {
	return cmp.Or(a.Container, a.Volume)
}

// inProgress reports whether an action of this kind is in flight or requested. If container is not
// empty, only that container's actions count.
func (d *decision) inProgress(kind Kind, container string) bool {
	for _, a := range d.in.InFlight {
		if a.Kind == kind && (container == "" || a.Container == container) {
			return true
		}
	}
	return slices.ContainsFunc(d.out.Actions, func(a Action) bool {
		return a.Kind == kind && (container == "" || a.Container == container)
	})
}

// cancel cancels all actions of these kinds that are in flight.
func (d *decision) cancel(kinds ...Kind) {
	for _, kind := range kinds {
		for id, a := range d.in.InFlight {
			if a.Kind == kind {
				d.out.Cancel = append(d.out.Cancel, id)
			}
		}
	}
}

// log adds an entry to the pod's history, which `proa why` shows.
func (d *decision) log(subject, what, why string) { d.logReason("", subject, what, why) }

func (d *decision) logReason(reason podwait.Reason, subject, what, why string) {
	d.out.Log = append(d.out.Log, LogEntry{At: d.in.Now, Phase: d.mem.Phase, Subject: subject, What: what, Why: why, Reason: reason})
}

func (d *decision) event(warning bool, container, reason, format string, args ...any) {
	d.out.Events = append(d.out.Events, Event{
		Warning: warning, Container: container, Reason: reason, Message: fmt.Sprintf(format, args...),
	})
}

// waitFor records what the pod waits for. If a nonzero time is given, Decide is called again then.
func (d *decision) waitFor(subject, what string, until time.Time) {
	d.out.Waits = append(d.out.Waits, Wait{Cause: podwait.Cause{Reason: podwait.Step}, Subject: subject, For: what, Until: until})
	d.wakeAt(until)
}

// cause classifies the entry added by the last waitFor call, which is otherwise an ordinary step.
func (d *decision) cause(c podwait.Cause) { d.out.Waits[len(d.out.Waits)-1].Cause = c }

// hint attaches a suggested remedy to the entry added by the last waitFor call.
func (d *decision) hint(text string) { d.out.Waits[len(d.out.Waits)-1].Hint = text }

// wakeAt makes sure that Decide is called again at the given time or earlier.
func (d *decision) wakeAt(at time.Time) {
	if at.IsZero() {
		return
	}
	if d.out.WakeAt.IsZero() || at.Before(d.out.WakeAt) {
		d.out.WakeAt = at
	}
}

// podName formats the pod as the kubelet's messages do.
func podName(pod *v1.Pod) string {
	return fmt.Sprintf("%s_%s(%s)", pod.Name, pod.Namespace, pod.UID)
}
