package podlife

import (
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/pods"
)

// restartAll implements the RestartAllContainers action of restartPolicyRules. It kills and removes the pod's
// containers. They then start again in the same sandbox, init containers first.
func (d *decision) restartAll() {
	if d.mem.Stop != nil || !d.mem.Admitted {
		return
	}
	if d.mem.RestartAll == nil && !d.restartAllRequested() {
		return
	}
	d.cancel(RunHook)
	gone := true
	for _, v := range d.containers {
		if v.role == Ephemeral {
			continue // ephemeral containers are never restarted
		}
		if v.alive() {
			gone = false
			d.requestKill(v, killRequest{message: "killing", why: "all containers restart", deadline: d.in.Now})
			d.continueKill(v, true)
		}
		if d.inProgress(StartContainer, v.spec.Name) {
			gone = false
		}
	}
	if !gone {
		return
	}
	if d.removeAllInstances() || d.throttleRestartAll() {
		return
	}
	for _, v := range d.containers {
		if v.role != Ephemeral {
			*v.mem = ContainerMemory{NextAttempt: v.mem.NextAttempt, BackOff: v.mem.BackOff, Reset: v.mem.Last}
			v.inst, v.inRuntime = nil, false
		}
	}
	d.mem.RestartAll, d.mem.InitializedSandbox = nil, ""
	d.log("", "All containers restart", "all were removed")
}

// restartAllPause rate-limits the RestartAllContainers action: from the second time on, the containers start no sooner
// than this long after the trigger. The kubelet has no explicit backoff here, but its polling of the runtime causes a
// similar delay.
const restartAllPause = 2 * time.Second

// throttleRestartAll reports whether the containers must wait before they start again.
func (d *decision) throttleRestartAll() bool {
	due := d.mem.RestartAll.Since.Add(restartAllPause)
	if v := d.container(d.mem.RestartAll.Trigger); v == nil || v.mem.Reset == nil || !d.in.Now.Before(due) {
		return false
	}
	d.waitFor("", "the pause between restarts of all containers", due)
	return true
}

// firstStartsTimeout limits deferRestartAll, because a postStart hook may be waiting for the container that has exited.
const firstStartsTimeout = 30 * time.Second

// deferRestartAll reports whether the restart must wait until each main container has had one attempt to start. The
// kubelet makes all these attempts in one sync, and notices an exit only afterwards.
func (d *decision) deferRestartAll(trigger *containerState) bool {
	exit := trigger.inst.FinishedAt
	expired := d.in.Now.Sub(exit).Abs() >= firstStartsTimeout // the clock may have been set back
	if expired || !d.initialized() || !slices.ContainsFunc(d.withRole(Main), d.awaitsFirstAttempt) {
		return false
	}
	d.waitFor(trigger.spec.Name, "the other containers to start before all of them restart", exit.Add(firstStartsTimeout))
	return true
}

// triggersRestartAll reports whether the container has exited and matches a RestartAllContainers rule. It ignores a
// container that the agent itself killed for a restart.
func (v *containerState) triggersRestartAll() bool {
	if !v.exited() || v.replaced() {
		return false
	}
	rule, ok := pods.RestartRule(v.spec, v.inst.ExitCode)
	return ok && rule.Action == v1.ContainerRestartRuleActionRestartAllContainers
}

// restartAllRequested reports whether a container triggers the action and, if so, records the restart in the pod's state.
func (d *decision) restartAllRequested() bool {
	for _, v := range d.withRole(Init, Sidecar, Main) {
		if !v.triggersRestartAll() || d.deferRestartAll(v) {
			continue
		}
		d.mem.RestartAll = &RestartAll{Trigger: v.spec.Name, Code: v.inst.ExitCode, Since: d.in.Now}
		d.log(v.spec.Name, "RestartAllContainers", fmt.Sprintf("%s; matched its restartPolicyRules", exitDescription(v.inst)))
		return true
	}
	return false
}

// removeAllInstances requests the removal of the pod's non-ephemeral containers. It reports whether any still exist.
func (d *decision) removeAllInstances() bool {
	left := false
	for _, inst := range d.in.Observed.Instances {
		v := d.container(inst.Name)
		if v == nil || v.role == Ephemeral {
			continue
		}
		left = true
		d.request(Action{
			ID: "remove:" + inst.ID, Kind: RemoveContainer, Container: inst.Name, ContainerID: inst.ID, KeepLogs: true,
			Why: "all containers restart",
		})
	}
	if left {
		d.waitFor("", "all containers to be removed before they restart", time.Time{})
	}
	return left
}
