package node

import (
	"time"

	"github.com/proa-project/proa/internal/node/execute"
	"github.com/proa-project/proa/internal/node/loop"
	"github.com/proa-project/proa/internal/node/podlife"
)

// actionFinished updates the agent's metrics for a finished pod operation, such as a container start.
func (a *Agent) actionFinished(r execute.Request, out podlife.Outcome, took time.Duration) {
	m, uid := a.cfg.Metrics, string(r.Pod.UID)
	canceled := out.Reason == podlife.Cancelled
	switch r.Action.Kind {
	case podlife.EnsureCgroup:
		m.CgroupChanged("create", took)
	case podlife.RemoveCgroup:
		m.CgroupChanged("destroy", took)
		m.Starts.Forget(uid)
	case podlife.MountVolumes:
		m.VolumesChanged("volume_mount", took, out.Failed)
	case podlife.UnmountVolumes:
		m.VolumesChanged("volume_unmount", took, out.Failed)
	case podlife.CreateSandbox:
		m.Starts.Sandbox(uid, r.Pod.Spec.HostUsers != nil && !*r.Pod.Spec.HostUsers, out.Failed && !canceled)
	case podlife.PullImage: // the kubelet counts a failed pull as a failed start
		if out.Failed && !canceled && r.Action.Container != "" {
			m.Starts.Container(uid, loop.ContainerType(r.Pod, r.Action.Container), out.Reason)
		}
	case podlife.StartContainer:
		if !canceled {
			m.Starts.Container(uid, loop.ContainerType(r.Pod, r.Action.Container), out.Reason)
		}
	}
}
