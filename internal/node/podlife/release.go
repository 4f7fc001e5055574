package podlife

import (
	"strings"
	"time"

	"github.com/proa-project/proa/internal/kube/podwait"
)

// release frees the pod's resources on the node: network, volumes, devices and cgroup, in parallel where possible.
// Exited containers and their logs stay until the pod is deleted.
func (d *decision) release() {
	gone := d.mem.Stop.DeleteObject || d.mem.Stop.Orphaned
	d.stopSandboxes()
	if d.in.Observed.Volumes != Absent && !d.inProgress(MountVolumes, "") && !d.hasUnstartedContainer() {
		d.request(Action{ID: "unmount", Kind: UnmountVolumes, Why: "no remaining container uses them"})
	}
	d.unprepareClaims()
	if gone {
		d.removeContainersAndSandboxes()
	}
	if d.sandboxesStopped() && d.in.Observed.Cgroup != Absent && !d.inProgress(EnsureCgroup, "") && (!gone || d.nothingLeft()) {
		d.request(Action{ID: "rmcgroup", Kind: RemoveCgroup, Why: "no process is left in it"})
	}
	d.deleteObject()
	d.forget()
}

// hasUnstartedContainer reports whether the pod has a container that was created but not started. Such a container may
// already have an init process, which keeps the pod's volumes in use until the sandbox is stopped.
func (d *decision) hasUnstartedContainer() bool {
	for _, s := range d.in.Observed.Sandboxes {
		for _, inst := range d.in.Observed.Instances {
			if inst.State == InstanceCreated && inst.SandboxID == s.ID && !d.wasStopped(s.ID) {
				return true
			}
		}
	}
	return false
}

func (d *decision) stopSandboxes() {
	for _, s := range d.in.Observed.Sandboxes {
		if !d.wasStopped(s.ID) {
			d.request(Action{ID: "stop-sandbox:" + s.ID, Kind: StopSandbox, SandboxID: s.ID, Why: "no container is left in it"})
		}
	}
}

func (d *decision) sandboxesStopped() bool {
	for _, s := range d.in.Observed.Sandboxes {
		if !d.wasStopped(s.ID) {
			return false
		}
	}
	return true
}

// removeContainersAndSandboxes removes the stopped sandboxes with their containers, and containers
// whose sandbox no longer exists.
func (d *decision) removeContainersAndSandboxes() {
	inSandbox := map[string]bool{}
	for _, s := range d.in.Observed.Sandboxes {
		inSandbox[s.ID] = true
		if d.wasStopped(s.ID) {
			d.request(Action{ID: "remove-sandbox:" + s.ID, Kind: RemoveSandbox, SandboxID: s.ID, Why: "the pod is deleted"})
		}
	}
	for _, inst := range d.in.Observed.Instances {
		if !inSandbox[inst.SandboxID] {
			d.removeInstance(inst, "the pod is deleted")
		}
	}
}

func (d *decision) nothingLeft() bool {
	return len(d.in.Observed.Sandboxes) == 0 && len(d.in.Observed.Instances) == 0
}

// released reports whether all of the pod's node resources are freed. Exited containers and their logs may remain
// unless the pod is deleted.
func (d *decision) released() bool {
	o := d.in.Observed
	if !d.sandboxesStopped() || o.Volumes != Absent || o.Claims != Absent {
		return false
	}
	if d.mem.Stop.DeleteObject || d.mem.Stop.Orphaned {
		return d.nothingLeft() && o.Cgroup == Absent && d.mem.DataRemoved
	}
	return o.Cgroup == Absent
}

// deleteObject completes the graceful deletion in the API. This can happen as soon as network, volumes and devices are
// released, while exited containers and pod data are still being removed.
func (d *decision) deleteObject() {
	s, o := d.mem.Stop, d.in.Observed
	if !s.DeleteObject || s.Orphaned || d.mem.ObjectDeleted || !d.sandboxesStopped() || o.Volumes != Absent || o.Claims != Absent {
		return
	}
	d.request(Action{ID: "delete-object", Kind: DeleteAPIObject, Why: "no process is left, network and volumes are released"})
}

// forget removes the pod's data directory and drops the pod from the node once the API object is gone.
func (d *decision) forget() {
	if !d.mem.Stop.DeleteObject && !d.mem.Stop.Orphaned {
		return
	}
	if o := d.in.Observed; !d.nothingLeft() || o.Volumes != Absent || o.Claims != Absent || o.Cgroup != Absent {
		return
	}
	if !d.mem.DataRemoved {
		d.request(Action{ID: "rmdata", Kind: RemoveData, Why: "only the pod's directory and logs remain"})
		return
	}
	if d.mem.Stop.Orphaned {
		d.out.Forget = true
		d.log("", "Forgotten", "the pod's resources and API object are gone")
		return
	}
	d.waitFor("", "finalizers to be removed from the pod object", time.Time{})
	d.cause(podwait.Cause{Reason: podwait.Finalizers})
	if f := d.in.Pod.Finalizers; len(f) > 0 {
		d.hint("the controllers that added the finalizers must remove them: " + strings.Join(f, ", "))
	}
}
