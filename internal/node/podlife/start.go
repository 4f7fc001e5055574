package podlife

import (
	"fmt"
	"time"
)

// startContainer starts or restarts a container. It first waits for the pod's volumes and sandbox, and then for the
// container's image. As in the kubelet, nothing starts while another container of the pod is being killed.
func (d *decision) startContainer(v *containerState, why string) {
	if d.inProgress(StartContainer, v.spec.Name) || v.alive() {
		return
	}
	if dying := d.beingKilled(); dying != nil {
		d.waitFor(v.spec.Name, "container "+dying.spec.Name+" to stop", time.Time{})
		return
	}
	if v.inRuntime && v.inst.State == InstanceCreated && v.mem.StartFailure == nil && d.inCurrentSandbox(v) {
		// The agent exited after creating the container but before starting it, so start the existing container.
		if d.podReady(v.spec.Name) {
			d.requestStart(v, v.inst.Attempt, v.inst.ID, "it was created but not started")
		}
		return
	}
	if v.mem.StartFailure != nil && d.in.Now.Before(v.mem.StartRetry.At) {
		d.waitForStartRetry(v, v.mem.StartRetry.At)
		return
	}
	if !d.podReady(v.spec.Name) {
		return
	}
	attempt := v.nextAttempt()
	if image, volumes := d.ensureImage(v, attempt), d.ensureImageVolumes(v.spec); !image || !volumes {
		return
	}
	d.requestStart(v, attempt, "", why)
}

// requestStart requests a container start. If id is set, that existing container is started;
// otherwise a new one is created.
func (d *decision) requestStart(v *containerState, attempt int, id, why string) {
	if d.inProgress(ResizePod, "") { // see applyAllocation
		d.waitFor(v.spec.Name, "the pod's resize to finish", time.Time{})
		return
	}
	before := len(d.out.Actions)
	d.request(Action{
		ID: startID(v, attempt), Kind: StartContainer,
		Container: v.spec.Name, ContainerID: id, SandboxID: d.sandbox().ID,
		Attempt: uint32(attempt), Image: v.spec.Image, ImageRef: v.mem.Image.Ref, Why: why,
		CgroupAllocation: d.outdatedCgroupAllocation(), Attempted: d.mem.Attempted, VolumeRefs: d.volumeRefs(),
	})
	if len(d.out.Actions) == before {
		return
	}
	if id == "" {
		v.mem.Resources, v.mem.PodResources = v.spec.Resources.DeepCopy(), d.in.Pod.Spec.Resources.DeepCopy()
	}
	if postStart(v.spec) != nil && v.role != Init {
		v.mem.Hook = &Hook{Attempt: attempt}
	}
}

func startID(v *containerState, attempt int) string {
	return fmt.Sprintf("start:%s:%d", v.spec.Name, attempt)
}

// startOrRestart handles a container that should run but does not: it was never started, its start failed, or it has
// exited.
func (d *decision) startOrRestart(v *containerState) {
	switch {
	case v.alive():
	case v.inst == nil:
		d.startContainer(v, "it has not run yet")
	case v.inst.State == InstanceCreated:
		d.startContainer(v, "its last start failed")
	case v.triggersRestartAll(): // see deferRestartAll
	case d.sandbox() == nil:
		d.waitFor(v.spec.Name, "the sandbox", time.Time{})
	case !d.inCurrentSandbox(v):
		d.startInNewSandbox(v)
	case d.shouldRestart(v):
		if why, ok := d.restartDue(v); ok {
			d.startContainer(v, why)
		}
	}
}

// startInNewSandbox handles a container whose last instance exited in an earlier sandbox. Main containers follow their
// restart policy, and init containers run again.
func (d *decision) startInNewSandbox(v *containerState) {
	if v.role == Main && !d.shouldRestart(v) {
		return
	}
	if v.role == Init && v.inst.ExitCode == 0 {
		d.startContainer(v, "the sandbox is new: initialization starts over")
		return
	}
	if why, ok := d.restartDue(v); ok {
		d.startContainer(v, why+"; the sandbox is new")
	}
}
