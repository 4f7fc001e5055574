package explain

import (
	"strings"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/cluster/control"
)

// waits returns the conditions that the pod is waiting for, as reported by its node. If the node sent no report, they
// are derived from the container statuses.
func (a *Report) waits() (waits []control.Wait) {
	if e := a.Explanation; e != nil {
		if e.GoneAt.IsZero() {
			return e.Waits
		}
		return nil
	}
	if a.Pod == nil || a.Pod.Status.Phase == v1.PodFailed {
		return nil
	}
	for _, s := range statuses(a.Pod) {
		if s.State.Waiting != nil {
			waits = append(waits, control.Wait{Subject: s.Name, For: waitOfStatus(s), Since: began(a.Pod)})
		}
	}
	return waits
}

// waitOfStatus describes what a container is waiting for, based on its status. It uses the same wording as the node
// does in control.Wait.For.
func waitOfStatus(s v1.ContainerStatus) string {
	w := s.State.Waiting
	switch exit := lastExit(s); {
	case w.Reason == "CrashLoopBackOff" && exit != nil:
		return "back-off after " + describeExit(exit)
	case pullFailed(s):
		return "another attempt to pull " + s.Image + ", which failed: " + joinReason(w.Reason, w.Message)
	case strings.HasSuffix(w.Reason, "Error"):
		return "another attempt to start it, which failed: " + joinReason(w.Reason, w.Message)
	}
	return "the container to start: " + joinReason(w.Reason, w.Message)
}

// failedWaits identifies pods that are waiting because something failed. It maps a prefix of the node's "waiting for"
// message to a Finding.Reason. The first match is used.
var failedWaits = []struct{ prefix, reason string }{
	{"back-off", Crash},
	{"another attempt to pull", ImagePull},
	{"another attempt", StartFailure},
	{"the container to exit: liveness probe", ProbeKill},
	{"the container to exit: startup probe", ProbeKill},
	{"node capacity", resizePending},
	{"finalizers", Finalizer},
}

// waiting converts a node's "waiting for" message to a Finding. It splits a message of the form "summary: details" into
// Finding.What and Finding.Because.
func (a *Report) waiting(w control.Wait) Finding {
	what, why, _ := strings.Cut(w.For, ", which failed: ")
	if why == "" {
		what, why, _ = strings.Cut(w.For, ": ")
	}
	f := Finding{Subject: w.Subject, Reason: Waiting, Severity: Progress, What: describeWait(what), Because: why, Since: w.Since, Until: w.Until, Remedy: w.Hint}
	for _, failed := range failedWaits {
		if strings.HasPrefix(w.For, failed.prefix) {
			f.Reason, f.Severity = failed.reason, Error
			break
		}
	}
	status := a.status(w.Subject)
	switch exit := lastExit(status); {
	case f.Reason == Crash && why == "" && exit != nil:
		f.Because = exit.Message
	case what == "the init container to end" && status.State.Running != nil:
		f.Reason, f.Severity = InitRunning, After(Patience, w.Since, a.Now, Warning)
	case what == "its postStart hook":
		f.Severity = After(Patience, w.Since, a.Now, Warning)
	}
	return f
}

// describeWait turns what a container is waiting for into the rest of a sentence that starts with the container's name.
// A restart back-off has the form "back-off [DELAY ]after [REASON, ]exit code N".
func describeWait(what string) string {
	rest, backOff := strings.CutPrefix(what, "back-off ")
	delay, rest, _ := strings.Cut(rest, "after ")
	reason, code, exited := strings.Cut(rest, "exit code ")
	if !backOff || !exited {
		return "is waiting for " + what
	}
	if reason != "" {
		code += " (" + strings.TrimSuffix(reason, ", ") + ")"
	}
	return "terminated with exit code " + code + " and restarts after a " + delay + "back-off"
}

// status returns a container's status, which is empty if there is none.
func (a *Report) status(container string) v1.ContainerStatus {
	if a.Pod != nil {
		for _, s := range statuses(a.Pod) {
			if s.Name == container {
				return s
			}
		}
	}
	return v1.ContainerStatus{}
}
