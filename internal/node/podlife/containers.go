package podlife

import (
	"fmt"
	"slices"
	"time"

	"github.com/proa-project/proa/internal/kube/podwait"
	"github.com/proa-project/proa/internal/kube/saturate"
)

// runMainContainers starts and supervises the main containers. As in the kubelet, they start one at a time in the order
// of the spec, each after the postStart hook of the previous one has returned. Service meshes rely on this order to
// bring up their proxy first.
func (d *decision) runMainContainers() {
	var starting *containerState
	for _, v := range d.withRole(Sidecar, Main) {
		// A retried pull blocks only other retried pulls, because two that fail slowly could take turns forever.
		retrying := starting != nil && starting.mem.Image.Error != nil
		switch {
		case v.role == Sidecar: // sidecars are started by runInitContainers
		case starting == nil || v.alive() || retrying && v.mem.Image.Error == nil:
			d.reconcileContainer(v)
		case v.inst == nil:
			d.waitFor(v.spec.Name, "container "+starting.spec.Name+" to finish starting", time.Time{})
		}
		if (starting == nil || retrying) && d.isStarting(v) {
			starting = v
		}
	}
}

// awaitsFirstAttempt reports whether the container has not been created, and has no pull or start error.
func (d *decision) awaitsFirstAttempt(v *containerState) bool {
	return v.inst == nil && d.waitingOf(v) == nil
}

// isStarting reports whether the container is between the start of its image pull and the return of its postStart hook.
// A container that waits for a retry does not count as starting, so it does not block later containers.
func (d *decision) isStarting(v *containerState) bool {
	return d.inProgress(PullImage, v.spec.Name) || d.inProgress(StartContainer, v.spec.Name) || v.alive() && v.hookPending()
}

// reconcileContainer starts a container that should run, or supervises it if it runs.
func (d *decision) reconcileContainer(v *containerState) {
	if v.alive() {
		d.superviseRunning(v)
		return
	}
	d.startOrRestart(v)
}

// superviseRunning runs a running container's postStart hook, and kills the container if the hook or a probe failed or
// if its spec changed.
func (d *decision) superviseRunning(v *containerState) {
	if d.inProgress(StartContainer, v.spec.Name) {
		return // the start action has not finished yet
	}
	due := d.in.Now.Add(d.gracePeriod())
	switch {
	case v.mem.Kill != nil:
	case v.inst.State == InstanceUnknown:
		d.requestKill(v, killRequest{
			message: fmt.Sprintf("%s is in %q state, try killing it before restart", containerNoun(v), "unknown"),
			why:     "the runtime reports its state as unknown", deadline: due,
		})
	case v.role == Init:
	case v.inst.Hash != "" && v.inst.Hash != HashContainer(v.spec):
		d.requestKill(v, killRequest{
			message: fmt.Sprintf("%s %s definition changed%s", containerNoun(v), v.spec.Name, restartSuffix(v, true)),
			why:     "its image was changed to " + v.spec.Image, deadline: due, replace: true,
		})
	case v.mem.Hook != nil && v.mem.Hook.Attempt == v.inst.Attempt && v.mem.Hook.Failed:
		d.requestKill(v, killRequest{message: "FailedPostStartHook", why: "its postStart hook failed", deadline: due})
	case v.probe().Startup.Verdict == Failure:
		d.killUnhealthy(v, Startup, v.probe().Startup)
	case v.probe().Liveness.Verdict == Failure && v.started():
		d.killUnhealthy(v, Liveness, v.probe().Liveness)
	case v.hookPending():
		d.requestPostStart(v)
	}
	// Do not send TERM here to a sidecar in an old sandbox. killInSandbox stops such sidecars in the correct order.
	d.continueKill(v, v.role != Sidecar || d.inCurrentSandbox(v))
}

func (d *decision) requestPostStart(v *containerState) {
	d.request(Action{
		ID: "poststart:" + v.inst.ID, Kind: RunHook, Hook: PostStart,
		Container: v.spec.Name, ContainerID: v.inst.ID, Attempt: uint32(v.inst.Attempt),
		Why: "the container has just started", Reason: podwait.PostStartHook,
	})
}

// containerNoun returns "Init container" or "Container", as used in the kubelet's messages.
func containerNoun(v *containerState) string {
	if v.role == Sidecar || v.role == Init {
		return "Init container"
	}
	return "Container"
}

// restartSuffix returns ", will be restarted" for a main container that will be restarted, and "" otherwise. As in the
// kubelet's events, sidecars never get the suffix, although they always restart.
func restartSuffix(v *containerState, again bool) string {
	if again && v.role == Main {
		return ", will be restarted"
	}
	return ""
}

// killUnhealthy kills a container whose liveness or startup probe failed. The restart policy alone decides whether the
// container restarts. restartPolicyRules are ignored, because they match on the exit code, which here only reflects the
// kill.
func (d *decision) killUnhealthy(v *containerState, kind ProbeKind, p ProbeState) {
	grace := d.gracePeriod()
	probe := v.spec.LivenessProbe
	word, reason := "liveness", podwait.LivenessFailed
	if kind == Startup {
		probe, word, reason = v.spec.StartupProbe, "startup", podwait.StartupFailed
	}
	if probe != nil && probe.TerminationGracePeriodSeconds != nil {
		grace = saturate.Seconds(*probe.TerminationGracePeriodSeconds)
	}
	again := d.mayRestart(v)
	message := fmt.Sprintf("%s %s failed %s probe%s", containerNoun(v), v.spec.Name, word, restartSuffix(v, again))
	if !again && d.isLastMain(v) {
		// The whole pod is about to stop, so use the kubelet's generic "Stopping container" message.
		message = stoppingMessage(v)
	}
	d.requestKill(v, killRequest{
		message: message,
		why: fmt.Sprintf("%s probe failed %d of %d at %s: %s",
			word, p.Run, p.Threshold, p.At.UTC().Format(time.TimeOnly), p.Output),
		deadline: d.in.Now.Add(grace), replace: again, reason: reason,
	})
}

// isLastMain reports whether v is a main container and all other main containers have exited and will not restart.
func (d *decision) isLastMain(v *containerState) bool {
	return v.role == Main && !slices.ContainsFunc(d.withRole(Main), func(other *containerState) bool {
		return other != v && (!other.exited() || d.shouldRestart(other))
	})
}
