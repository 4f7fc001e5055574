package podlife

import (
	"cmp"
	"fmt"
	"time"

	"github.com/proa-project/proa/internal/kube/podwait"
)

// killRequest specifies how and why to stop a container.
type killRequest struct {
	message  string         // message of the Killing event
	why      string         // reason shown by `proa why`
	reason   podwait.Reason // set if a probe failed
	deadline time.Time
	// replace is true if the container must be restarted after the kill, regardless of its restart policy.
	replace bool
}

// requestKill records that the container must exit by the deadline. Later requests can only
// shorten the deadline.
func (d *decision) requestKill(v *containerState, e killRequest) {
	k := v.mem.Kill
	if k == nil {
		v.mem.Kill = &Kill{ID: v.inst.ID, Why: e.why, Reason: e.reason, Since: d.in.Now, Deadline: e.deadline}
		if e.replace {
			v.mem.Replaced = ReplacedInstance{ID: v.inst.ID, Why: e.why}
		}
		d.event(false, v.spec.Name, "Killing", "%s", e.message)
		return
	}
	if e.deadline.Before(k.Deadline) {
		k.Deadline = e.deadline
	}
}

// beingKilled returns a container that is being killed and has not exited yet, or nil.
func (d *decision) beingKilled() *containerState {
	for _, v := range d.containers {
		if v.mem.Kill != nil && v.alive() {
			return v
		}
	}
	return nil
}

// continueKill advances a kill in progress: it runs the preStop hook, sends TERM once mayStop is true, and sends
// KILL when the grace period expires. The grace period includes the hook. A hook that outlasts the grace period
// keeps running until the container exits.
func (d *decision) continueKill(v *containerState, mayStop bool) {
	k := v.mem.Kill
	if k == nil || !v.alive() {
		return
	}
	left := k.Deadline.Sub(d.in.Now)
	if preStop(v.spec) != nil && !k.HookDone && k.KillAt.IsZero() && v.running() {
		if left > 0 {
			d.waitFor(v.spec.Name, "its preStop hook", k.Deadline)
			d.cause(podwait.Cause{Reason: cmp.Or(k.Reason, podwait.Step), Message: k.Why})
			d.hint("when the grace period expires, the container is stopped even if the hook is still running")
			d.request(Action{
				ID: "prestop:" + k.ID, Kind: RunHook, Hook: PreStop, Container: v.spec.Name, ContainerID: k.ID, Why: k.Why, Reason: k.Reason,
			})
			return
		}
		k.HookDone = true
		d.log(v.spec.Name, "preStop hook abandoned", "the grace period has expired")
	}
	if !mayStop && left > 0 {
		d.waitFor(v.spec.Name, "the containers that must stop before the sidecar", k.Deadline)
		return
	}
	d.stopContainer(v, d.in.Now.Add(max(left, d.in.Policy.MinimumGrace)))
}

// forgetFinishedKills cleans up after killed containers have exited: it clears their Kill records and cancels any
// preStop hooks that still run. Exec hooks need no cancellation, because they fail when the container exits.
func (d *decision) forgetFinishedKills() {
	for _, v := range d.containers {
		k := v.mem.Kill
		if k == nil || v.alive() && v.inst.ID == k.ID {
			continue
		}
		v.mem.Kill = nil
		id := "prestop:" + k.ID
		if _, running := d.in.InFlight[id]; running && (preStop(v.spec) == nil || preStop(v.spec).Exec == nil) {
			d.out.Cancel = append(d.out.Cancel, id)
		}
	}
}

// stopContainer asks the runtime to stop the container and to send KILL at the given time. It sends a new
// request only if that time moves earlier.
func (d *decision) stopContainer(v *containerState, at time.Time) {
	k := v.mem.Kill
	const slack = 100 * time.Millisecond // ignore deadline changes smaller than this
	if !k.KillAt.IsZero() && at.Before(k.KillAt.Add(-slack)) {
		k.Attempts++
		k.KillAt = at
	}
	if k.KillAt.IsZero() {
		k.KillAt = at
	}
	d.request(Action{
		ID: fmt.Sprintf("stop:%s:%d", k.ID, k.Attempts), Kind: StopContainer, Container: v.spec.Name, ContainerID: k.ID,
		Grace: max(k.KillAt.Sub(d.in.Now), 0), Why: k.Why, Reason: k.Reason,
	})
	d.waitFor(v.spec.Name, "the container to exit: "+k.Why, time.Time{})
	d.cause(podwait.Cause{Reason: cmp.Or(k.Reason, podwait.Step), Message: k.Why})
	d.hint("it was sent its stop signal and will be killed at " + k.KillAt.UTC().Format(time.TimeOnly))
}
