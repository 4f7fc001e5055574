package podstatus

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/pods"
)

// terminateAll marks the containers of a Succeeded or Failed pod as Terminated, as the API requires, even if no exit was
// observed. Containers that were still blocked by an earlier init container stay Waiting.
func terminateAll(in Input, s *v1.PodStatus) {
	if in.Memory.Terminal == nil {
		return
	}
	if mainsCouldStart(in, s) {
		terminateList(s.ContainerStatuses, in.Pod.Status.ContainerStatuses)
	}
	terminateList(s.InitContainerStatuses[:startedInitContainers(s.InitContainerStatuses)], in.Pod.Status.InitContainerStatuses)
}

// terminateList marks the containers without an exit record as terminated. It reuses a terminated state already reported
// to the API, falling back to ContainerStatusUnknown.
func terminateList(list, reported []v1.ContainerStatus) {
	for i := range list {
		if list[i].State.Terminated != nil {
			continue
		}
		before := slices.IndexFunc(reported, func(c v1.ContainerStatus) bool { return c.Name == list[i].Name && c.State.Terminated != nil })
		if before >= 0 {
			list[i] = *reported[before].DeepCopy()
		} else {
			list[i].State = v1.ContainerState{Terminated: &v1.ContainerStateTerminated{
				Reason: "ContainerStatusUnknown", ExitCode: 137,
				Message: "The container could not be located when the pod was terminated",
			}}
		}
	}
}

// mainsCouldStart reports whether initialization was complete, so that the main containers could
// start. As in the kubelet, an init container that succeeds while the pod is stopping does not complete it.
func mainsCouldStart(in Input, s *v1.PodStatus) bool {
	last := len(s.InitContainerStatuses) - 1
	if last < 0 {
		return true
	}
	for _, c := range slices.Concat(s.ContainerStatuses, in.Pod.Status.ContainerStatuses) {
		if c.State.Waiting == nil || c.LastTerminationState.Terminated != nil {
			return true
		}
	}
	c := &s.InitContainerStatuses[last]
	if pods.IsSidecar(&in.Pod.Spec.InitContainers[last]) {
		return c.State.Running != nil && c.Started != nil && *c.Started
	}
	return succeeded(c.State) && in.Memory.InitializedSandbox != "" || succeeded(c.LastTerminationState)
}

func succeeded(s v1.ContainerState) bool { return s.Terminated != nil && s.Terminated.ExitCode == 0 }

// startedInitContainers returns the number of init containers up to the last one that has started.
// It is at least 1, since the first can start as soon as the pod does.
func startedInitContainers(list []v1.ContainerStatus) int {
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].State.Waiting == nil || list[i].LastTerminationState.Terminated != nil {
			return i + 1
		}
	}
	return min(len(list), 1)
}

// stoppedWhilePending reports whether a Failed pod was merely stopped before all its containers had run. For such a pod,
// the kubelet sets the phase to Failed but keeps the conditions from the Pending phase.
func stoppedWhilePending(in Input, s *v1.PodStatus) bool {
	if s.Reason != "" { // evicted, or past its deadline
		return false
	}
	for i, c := range s.InitContainerStatuses {
		spec, exit := &in.Pod.Spec.InitContainers[i], c.State.Terminated
		if !neverRan(c) && exit != nil && exit.ExitCode != 0 && !pods.ShouldRestart(spec, in.Pod.Spec.RestartPolicy, exit.ExitCode) {
			return false
		}
	}
	return slices.ContainsFunc(s.ContainerStatuses, neverRan)
}

func neverRan(c v1.ContainerStatus) bool {
	exit := c.State.Terminated
	return c.State.Running == nil && c.LastTerminationState.Terminated == nil && (exit == nil || exit.ContainerID == "")
}
