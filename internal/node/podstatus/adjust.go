package podstatus

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/node/podlife"
)

// holdRestarts keeps reporting the previous Waiting or Terminated status of a restarting container until the container
// has started, which includes its postStart hook, or failed to start. As in the kubelet, this delays the increase of
// restartCount, which clients interpret as a completed restart.
func holdRestarts(in Input, statuses, previous []v1.ContainerStatus) {
	if in.Memory.Stop != nil {
		return
	}
	for i, s := range statuses {
		at := slices.IndexFunc(previous, func(p v1.ContainerStatus) bool { return p.Name == s.Name })
		if at < 0 || previous[at].State.Running != nil || s.State.Waiting == nil || s.RestartCount <= previous[at].RestartCount {
			continue
		}
		newest, _ := instances(in, s.Name)
		if newest != nil && newest.State != podlife.InstanceExited && in.Memory.Containers[s.Name].Waiting == nil {
			statuses[i] = *previous[at].DeepCopy()
		}
	}
}

// noteRemovedInit applies to static pods only. For each completed init container that the runtime has removed, it sets
// the kubelet's "Unable to get init container status" message.
func noteRemovedInit(in Input, statuses []v1.ContainerStatus) {
	if !podlife.IsStatic(in.Pod) || !in.Observed.Known || in.Memory.Stop != nil {
		return
	}
	for _, s := range statuses {
		present := slices.ContainsFunc(in.Observed.Instances, func(i podlife.Instance) bool { return i.Name == s.Name })
		if t := s.State.Terminated; !present && t != nil && t.ExitCode == 0 && t.Message == "" {
			t.Message = "Unable to get init container status from container runtime and pod has been initialized, treat it as exited normally"
		}
	}
}
