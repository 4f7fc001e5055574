package podlife

import (
	"fmt"
	"slices"
	"time"
)

// prepare creates the pod's cgroup, volumes and devices in parallel, then the sandbox. As in the kubelet, a pod
// therefore gets no IP address until its volumes are mounted.
func (d *decision) prepare() {
	o := d.in.Observed
	if o.Cgroup != Present {
		d.request(Action{
			ID: "cgroup", Kind: EnsureCgroup, CgroupAllocation: d.mem.CgroupAllocation, Attempted: d.mem.Attempted,
			Why: "pod-level limits apply to all its containers",
		})
	}
	if o.Volumes != Present {
		d.request(Action{ID: "volumes", Kind: MountVolumes, Why: "containers mount them"})
	}
	d.prepareClaims()
	if d.inProgress(CreateSandbox, "") {
		d.waitFor("", "the sandbox", time.Time{})
		return // return early, so that clearOldSandboxes does not mistake the half-created sandbox for a dead one
	}
	if !d.clearOldSandboxes() || d.sandbox() != nil || o.Cgroup != Present || o.Volumes != Present || !d.claimsReady() {
		return
	}
	attempt := d.nextSandboxAttempt()
	why := "the pod has no sandbox"
	if attempt > 0 {
		why = "the previous sandbox is gone"
	}
	d.request(Action{ID: fmt.Sprintf("sandbox:%d", attempt), Kind: CreateSandbox, Attempt: attempt, Why: why})
}

// nextSandboxAttempt returns one more than the highest attempt among the observed sandboxes.
func (d *decision) nextSandboxAttempt() uint32 {
	var next uint32
	for _, s := range d.in.Observed.Sandboxes {
		next = max(next, s.Attempt+1)
	}
	return next
}

// clearOldSandboxes kills the containers of all sandboxes other than the current one and stops those sandboxes. It
// reports whether all are stopped.
func (d *decision) clearOldSandboxes() bool {
	current := d.sandbox()
	allStopped := true
	for _, s := range d.in.Observed.Sandboxes {
		if current != nil && s.ID == current.ID {
			continue
		}
		if !d.wasStopped(s.ID) {
			allStopped = false
			d.reportLostSandbox(s)
			if d.killInSandbox(s.ID) {
				continue // the sandbox keeps its network until its last process has exited
			}
			d.request(Action{ID: "stop-sandbox:" + s.ID, Kind: StopSandbox, SandboxID: s.ID, Why: "the sandbox is no longer ready"})
		}
	}
	if current == nil && d.mem.InitializedSandbox != "" {
		d.mem.InitializedSandbox = ""
	}
	return allStopped
}

// reportLostSandbox records the SandboxChanged event, once for each sandbox.
func (d *decision) reportLostSandbox(s Sandbox) {
	if d.mem.LostSandbox == s.ID {
		return
	}
	d.mem.LostSandbox = s.ID
	d.event(false, "", "SandboxChanged", "Pod sandbox changed, it will be killed and re-created.")
	d.log("", "Sandbox lost", "the sandbox is not ready: its pause process exited")
}

// killInSandbox kills all containers in a sandbox. It reports whether any is still alive or being started.
func (d *decision) killInSandbox(sandbox string) bool {
	alive := slices.DeleteFunc(slices.Clone(d.containers), func(v *containerState) bool { return !v.alive() || v.inst.SandboxID != sandbox })
	d.killInOrder(alive, func(v *containerState) killRequest {
		e := killPermanently(v, "its sandbox is gone", d.in.Now.Add(d.gracePeriod()))
		e.replace = v.role == Main && d.mayRestart(v)
		return e
	})
	busy := len(alive) > 0 || d.inProgress(StartContainer, "")
	if busy {
		d.waitFor("", "the containers of the lost sandbox to exit", time.Time{})
	}
	return busy
}
