package podstatus

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/node/podlife"
)

// holdRestarts keeps the previous Waiting status of a restarting container until the new instance has started or failed.
// Upstream reports nothing in between, and clients take a higher restart count to mean that the restart has happened.
func holdRestarts(in Input, statuses, previous []v1.ContainerStatus) {
	for i, s := range statuses {
		at := slices.IndexFunc(previous, func(p v1.ContainerStatus) bool { return p.Name == s.Name })
		if at < 0 || previous[at].State.Waiting == nil || s.State.Waiting == nil || s.RestartCount <= previous[at].RestartCount {
			continue
		}
		newest, _ := instances(in, s.Name)
		if newest != nil && newest.State != podlife.InstanceExited && in.Memory.Stop == nil && in.Memory.Containers[s.Name].Waiting == nil {
			statuses[i] = *previous[at].DeepCopy()
		}
	}
}

// noteRemovedInit sets the kubelet's message on each completed init container of a static pod if the runtime
// has removed that container.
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
