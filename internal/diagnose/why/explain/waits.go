package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/podwait"
	"github.com/proa-project/proa/internal/sys/printable"
)

// waits returns the conditions that the pod is waiting for. Those that its node did not report, or did not classify,
// are derived from the container statuses.
func (a *Report) waits() (waits []control.Wait) {
	if e := a.Explanation; e != nil {
		if !e.GoneAt.IsZero() {
			return nil
		}
		for _, w := range e.Waits {
			if s := a.status(w.Subject); w.Reason == "" && s.State.Waiting != nil {
				w.Cause = a.causeOfStatus(s)
			}
			waits = append(waits, w)
		}
		for _, action := range e.InFlight {
			if action.Reason == podwait.PostStartHook {
				waits = append(waits, control.Wait{Cause: podwait.Cause{Reason: action.Reason}, Subject: action.Container, For: "its postStart hook", Since: action.Since})
			}
		}
		return waits
	}
	if a.Pod == nil || a.Pod.Status.Phase == v1.PodFailed {
		return nil
	}
	for _, s := range a.Pod.Status.InitContainerStatuses {
		if c := container(a.Pod, s.Name); s.State.Running != nil && c != nil && c.RestartPolicy == nil {
			cause := podwait.Cause{Reason: podwait.InitContainer}
			waits = append(waits, control.Wait{Cause: cause, Subject: s.Name, Since: s.State.Running.StartedAt.Time})
		}
	}
	for _, s := range statuses(a.Pod) {
		if s.State.Waiting != nil {
			waits = append(waits, control.Wait{Cause: a.causeOfStatus(s), Subject: s.Name, For: "the container to start", Since: began(a.Pod)})
		}
	}
	return waits
}

// causeOfStatus classifies a waiting container by its status.
func (a *Report) causeOfStatus(s v1.ContainerStatus) podwait.Cause {
	w := s.State.Waiting
	c := podwait.Cause{Reason: podwait.Step, Message: joinReason(w.Reason, w.Message)}
	switch exit := lastExit(s); {
	case w.Reason == "CrashLoopBackOff" && exit != nil:
		return podwait.Cause{Reason: podwait.Exited, ExitCode: exit.ExitCode}
	case pullFailed(s):
		c.Reason, c.Target = podwait.PullFailed, s.Image
		if spec := container(a.Pod, s.Name); spec != nil && s.ContainerID != "" {
			c.Target = spec.Image // the status has the previous run's image, under any of its names
		}
	case strings.HasSuffix(w.Reason, "Error"):
		c.Reason = podwait.StartFailed
	}
	return c
}

// waiting converts a wait to a Finding. After a failure, the finding states the failure rather than the wait.
func (a *Report) waiting(w control.Wait) Finding {
	f := Finding{Subject: w.Subject, Reason: StartFailure, Severity: Error, Since: w.Since, Until: w.Until, Remedy: w.Hint}
	awaited, message, _ := strings.Cut(w.For, ": ")
	f.What, f.Because = "is waiting for "+awaited, cmp.Or(w.Message, message)
	status := a.status(w.Subject)
	switch w.Reason {
	case podwait.Exited:
		f.Reason, f.What = Crash, fmt.Sprintf("terminated with exit code %d", w.ExitCode)
		if exit := lastExit(status); exit != nil {
			f.Because = joinReason(informativeReason(exit.Reason), exit.Message)
		}
	case podwait.PullFailed:
		f.Reason, f.What = ImagePull, "cannot pull "+printable.Word(w.Target)
	case podwait.MountFailed:
		f.What = "cannot mount its volumes"
	case podwait.SandboxFailed:
		f.What, f.Remedy = "cannot create its sandbox", cmp.Or(f.Remedy, a.rootlessMistake(f.Because))
	case podwait.StartFailed:
		f.What = "cannot start"
	case podwait.ActionFailed:
		f.What = "fails at " + w.Target
	case podwait.LivenessFailed, podwait.StartupFailed:
		f.Reason, f.Until = ProbeKill, time.Time{}
	case podwait.Resize:
		f.Reason = resizePending
	case podwait.Finalizers:
		f.Reason = Finalizer
	case podwait.PostStartHook:
		f.Reason, f.Severity = Waiting, After(Patience, w.Since, a.Now, Warning)
		f.Remedy = "the container counts as started only when the hook returns: do not run a long-lived process in it"
	default:
		f.Reason, f.Severity = Waiting, Progress
		if w.Reason == podwait.InitContainer && status.State.Running != nil {
			f.Reason, f.What, f.Severity = InitRunning, "is an init container that has not finished", After(a.initGrace(w.Subject), w.Since, a.Now, Warning)
		}
	}
	return f
}

// isStalled reports whether a log line shows that a process waits for something.
func isStalled(line string) bool {
	lower := strings.ToLower(line)
	return IsErrorLine(line) || strings.Contains(lower, "wait") || strings.Contains(lower, "retry") || strings.Contains(lower, "not ")
}

// initGrace returns how long an init container may run. Migrations and downloads take a while, so it gets longer unless
// it serves a port or logs that it is stuck.
func (a *Report) initGrace(name string) time.Duration {
	c, log := container(a.Pod, name), a.Logs[name]
	if (c != nil && len(a.ownSockets(c)) > 0) || slices.ContainsFunc(log[max(0, len(log)-2):], isStalled) {
		return Patience
	}
	return 2 * time.Minute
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
