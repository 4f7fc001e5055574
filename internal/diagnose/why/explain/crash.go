package explain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/podwait"
)

// WantedLogs returns the containers whose logs would help a diagnosis. The map value is true if the log of the previous
// instance is needed.
func WantedLogs(pod *v1.Pod, now time.Time) map[string]bool {
	previous := map[string]bool{}
	for _, s := range statuses(pod) {
		switch {
		case restartedRecently(s, now):
			previous[s.Name] = true
		case s.State.Running != nil, !s.Ready && lastExit(s) != nil:
			// Request the current log. That also works for a container that is waiting to restart, for which the node
			// returns the log of the last run.
			previous[s.Name] = false
		}
	}
	return previous
}

// RestartedRecently reports whether any of the pod's containers restarted too recently to be considered stable.
func RestartedRecently(pod *v1.Pod, now time.Time) bool {
	return slices.ContainsFunc(statuses(pod), func(s v1.ContainerStatus) bool { return restartedRecently(s, now) })
}

// EarlierFailure reports whether a container has become stable after a run that failed within the last hour.
func EarlierFailure(s v1.ContainerStatus, now time.Time) bool {
	last := s.LastTerminationState.Terminated
	return s.State.Running != nil && last != nil && now.Sub(last.FinishedAt.Time) < time.Hour && !restartedRecently(s, now)
}

// EarlierFailures explains the runs for which [EarlierFailure] holds, as they would have been right after the restart.
func (a Report) EarlierFailures() (found []Finding) {
	now := a.Now
	a.Logs, a.Findings = a.Previous, nil
	for _, s := range a.Pod.Status.ContainerStatuses {
		if EarlierFailure(s, now) {
			a.Now = s.State.Running.StartedAt.Time
			a.add(slices.DeleteFunc(a.restarts(), func(f Finding) bool { return f.Subject != s.Name })...)
		}
	}
	return a.Findings
}

func restartedRecently(s v1.ContainerStatus, now time.Time) bool {
	last := s.LastTerminationState.Terminated
	if s.State.Running == nil || last == nil || last.StartedAt.Unix() <= 0 {
		return false
	}
	return now.Sub(s.State.Running.StartedAt.Time) < 2*min(runTime(last), 5*time.Minute)+Patience
}

func runTime(t *v1.ContainerStateTerminated) time.Duration { return t.FinishedAt.Sub(t.StartedAt.Time) }

func lastExit(s v1.ContainerStatus) *v1.ContainerStateTerminated {
	return cmp.Or(s.State.Terminated, s.LastTerminationState.Terminated)
}

// stopCodes are exit codes that may result from a node shutdown or reboot rather than a crash.
var stopCodes = []int32{0, 137, 143, 255}

// restarts returns findings for containers that have crashed, and whose back-off no other finding reports.
func (a *Report) restarts() (out []Finding) {
	if a.Pod.DeletionTimestamp != nil || a.Pod.Status.Phase == v1.PodSucceeded || a.Pod.Status.Phase == v1.PodFailed {
		return nil
	}
	for _, s := range statuses(a.Pod) {
		exit := lastExit(s)
		if exit == nil || slices.ContainsFunc(a.Findings, func(f Finding) bool { return f.Subject == s.Name && f.Severity == Error }) {
			continue
		}
		f := Finding{Subject: s.Name, Reason: Crash, Because: joinReason(informativeReason(exit.Reason), exit.Message), Since: exit.FinishedAt.Time}
		failed := !slices.Contains(stopCodes, exit.ExitCode) || exit.Reason == OOMKilled || a.killDecision(s.Name, exit).Reason != ""
		isApp := slices.ContainsFunc(a.Pod.Spec.Containers, func(c v1.Container) bool { return c.Name == s.Name })
		loops := isApp && s.RestartCount > 1 && a.Pod.Spec.RestartPolicy == v1.RestartPolicyAlways
		switch {
		case s.State.Terminated != nil && (exit.ExitCode != 0 || loops):
			f.What = fmt.Sprintf("terminated with exit code %d", exit.ExitCode)
		case s.State.Waiting != nil && s.State.Waiting.Reason == "CrashLoopBackOff": // the node has begun the next attempt
			f.What = fmt.Sprintf("terminated with exit code %d", exit.ExitCode)
		case failed && restartedRecently(s, a.Now):
			f.What = fmt.Sprintf("has restarted %s, last after exit code %d", Count(int(s.RestartCount), "time"), exit.ExitCode)
		default:
			continue
		}
		out = append(out, f)
	}
	return out
}

var killReasons = []podwait.Reason{podwait.LivenessFailed, podwait.StartupFailed, podwait.PostStartFailed}

// killDecision returns the probe or hook failure for which the node is stopping a container or caused its exit, if any.
func (a *Report) killDecision(container string, exit *v1.ContainerStateTerminated) podwait.Cause {
	for _, w := range a.waits() {
		if w.Subject == container && slices.Contains(killReasons, w.Reason) {
			return w.Cause
		}
	}
	if exit == nil {
		return podwait.Cause{}
	}
	if a.Explanation == nil {
		return a.killInEvents(container, exit)
	}
	for _, e := range slices.Backward(a.Explanation.Log) {
		during := e.At.After(exit.StartedAt.Time) && e.At.Before(exit.FinishedAt.Add(time.Second)) // status times are truncated to seconds
		if during && e.Subject == container && slices.Contains(killReasons, e.Reason) {
			return podwait.Cause{Reason: e.Reason, Message: e.Why}
		}
	}
	return podwait.Cause{}
}

// explainExit refines a crash finding when the real cause is a failed probe or hook, an OOM kill or a common mistake.
func (a *Report) explainExit(f *Finding) {
	c, exit := container(a.Pod, f.Subject), lastExit(a.status(f.Subject))
	if c == nil {
		return
	}
	switch kill := a.killDecision(c.Name, exit); {
	case kill.Reason == podwait.PostStartFailed:
		f.Reason, f.What, f.Because = "HookFailed", "was stopped because its postStart hook failed", kill.Message
		f.Remedy = "fix or remove the hook"
	case kill.Reason == podwait.LivenessFailed && c.LivenessProbe != nil:
		f.Reason, f.What, f.Because = ProbeKill, "fails its liveness probe", "the node stopped it because its "+kill.Message
		f.Remedy = probeRequirement(c.LivenessProbe, "Liveness")
		if !a.explainProbe(f, c, c.LivenessProbe) && c.StartupProbe == nil {
			f.Remedy += "; if it only starts slowly, give it time with a startupProbe"
		}
	case kill.Reason == podwait.StartupFailed && c.StartupProbe != nil:
		f.Reason, f.What, f.Because = ProbeKill, "fails its startup probe", "the node stopped it because its "+kill.Message
		f.Remedy = probeRequirement(c.StartupProbe, "Startup")
		if !a.explainProbe(f, c, c.StartupProbe) {
			f.Remedy += "; if it only starts slowly, raise the probe's failureThreshold"
		}
	case exit == nil:
	case exit.Reason == OOMKilled:
		f.Reason, f.What = OOMKilled, "ran out of memory and "+f.What
		f.Remedy = "it has no memory limit of its own, so the pod or the node ran out of memory: make it use less, or provide more"
		if limit := c.Resources.Limits.Memory(); !limit.IsZero() {
			f.Remedy = fmt.Sprintf("its limit is %s; raise the limit, or make it use less", limit) + memoryVolumes(a.Pod, c) + heapSetting(c)
		}
	case exit.Reason == "StartError" && f.Severity == Error:
		f.What, f.Remedy = "cannot run its command", cmp.Or(startMistake(a.Pod, c, exit.Message), a.rootlessMistake(exit.Message), f.Remedy)
	case exit.ExitCode == 0 && f.Severity == Error && splitScript(c) != "":
		f.Remedy = splitScript(c)
	case exit.ExitCode == 0 && f.Severity == Error:
		f.Remedy = cmp.Or(a.mistake(c, exit), f.Remedy,
			"the restart policy also restarts a container that succeeds: keep a server in the foreground")
		f.Remedy += "; for a task that is meant to finish, use a Job"
	case f.Severity == Error:
		f.Remedy = cmp.Or(a.mistake(c, exit), f.Remedy)
	}
}

// addLog attaches the container's last log lines or, if they are unavailable, the command that prints them.
func (a *Report) addLog(f *Finding) {
	lines, known := a.Logs[f.Subject]
	f.Log = lines
	switch {
	case f.Remedy != "" || len(lines) > 0:
	case known:
		f.Because = cmp.Or(f.Because, "its log is empty")
	default:
		f.Remedy = fmt.Sprintf("check its logs: kubectl logs -n %s %s -c %s", a.Pod.Namespace, a.Pod.Name, f.Subject)
		if f.Reason == Crash && a.status(f.Subject).State.Terminated == nil {
			f.Remedy += " --previous"
		}
	}
}

// memoryVolumes returns a remark on a mounted volume whose files count as the container's memory, or "".
func memoryVolumes(p *v1.Pod, c *v1.Container) string {
	for _, m := range c.VolumeMounts {
		if v, _ := volumeAt(p, c, m.MountPath); v != nil && v.EmptyDir != nil && v.EmptyDir.Medium == v1.StorageMediumMemory {
			return "; files in volume " + v.Name + " count as its memory"
		}
	}
	return ""
}
