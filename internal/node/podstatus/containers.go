package podstatus

import (
	"cmp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/node/podlife"
)

// Waiting reasons that do not indicate a failure.
const (
	containerCreating = "ContainerCreating"
	podInitializing   = "PodInitializing"
	restartingAll     = "RestartingAllContainers"
)

func initStatuses(in Input) []v1.ContainerStatus {
	var out []v1.ContainerStatus
	for i := range in.Pod.Spec.InitContainers {
		c := &in.Pod.Spec.InitContainers[i]
		s := status(in, c, in.Previous.InitContainerStatuses)
		if pods.IsSidecar(c) {
			setReady(in, c, &s)
		} else {
			s.Started = new(s.State.Running != nil)
			s.Ready = s.State.Terminated != nil && s.State.Terminated.ExitCode == 0
		}
		out = append(out, s)
	}
	return out
}

func mainStatuses(in Input) []v1.ContainerStatus {
	var out []v1.ContainerStatus
	for i := range in.Pod.Spec.Containers {
		c := &in.Pod.Spec.Containers[i]
		s := status(in, c, in.Previous.ContainerStatuses)
		s.AllocatedResourcesStatus = in.Devices[c.Name]
		setReady(in, c, &s)
		out = append(out, s)
	}
	slices.SortFunc(out, func(a, b v1.ContainerStatus) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func ephemeralStatuses(in Input) []v1.ContainerStatus {
	var out []v1.ContainerStatus
	for i := range in.Pod.Spec.EphemeralContainers {
		c := podlife.EphemeralContainer(&in.Pod.Spec.EphemeralContainers[i])
		out = append(out, status(in, c, in.Previous.EphemeralContainerStatuses))
	}
	slices.SortFunc(out, func(a, b v1.ContainerStatus) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// status returns the status of one container, without its readiness.
func status(in Input, c *v1.Container, previous []v1.ContainerStatus) v1.ContainerStatus {
	mem := in.Memory.Containers[c.Name]
	newest, before := instances(in, c.Name)
	s := v1.ContainerStatus{
		Name: c.Name, Image: c.Image, VolumeMounts: mounts(c, in.RecursiveReadOnly),
		State: v1.ContainerState{Waiting: waiting(in, mem)},
	}
	if before != nil {
		s.LastTerminationState.Terminated = terminated(in, before)
	}
	if newest == nil || inFirstPostStart(mem, newest) {
		setRestartingAll(mem, &s)
		setInferredCompletion(in, c, &s)
		return s
	}
	s.RestartCount = int32(newest.Attempt)
	s.Image, s.ImageID = cmp.Or(newest.Image, c.Image), newest.ImageRef
	s.ContainerID = containerID(in, newest)
	s.User = newest.User
	if newest.StopSignal != "" {
		s.StopSignal = new(newest.StopSignal)
	}
	s.Resources, s.AllocatedResources = containerResources(in, c, mem, newest), c.Resources.Requests
	setContainerState(in, c, mem, newest, &s)
	if s.LastTerminationState.Terminated == nil {
		s.LastTerminationState = lastTermination(s, mem, previous)
	}
	return s
}

// inFirstPostStart reports whether a container is on its first run and its postStart hook has not succeeded. As in the
// kubelet, the status shows such a container as not yet created.
func inFirstPostStart(mem podlife.ContainerMemory, inst *podlife.Instance) bool {
	return inst.Attempt == 0 && inst.State != podlife.InstanceExited && mem.Hook.Blocks(0)
}

// setContainerState sets the state from the newest instance. As in the kubelet, a container is Waiting until its
// postStart hook succeeds. If the container is waiting to restart, its exit is reported in LastTerminationState.
func setContainerState(in Input, c *v1.Container, mem podlife.ContainerMemory, inst *podlife.Instance, s *v1.ContainerStatus) {
	switch inst.State {
	case podlife.InstanceRunning, podlife.InstanceUnknown:
		if mem.Hook.Blocks(inst.Attempt) {
			s.State = v1.ContainerState{Waiting: defaultWaiting(in)}
			return
		}
		s.State = v1.ContainerState{Running: &v1.ContainerStateRunning{StartedAt: apiTime(inst.StartedAt)}}
	case podlife.InstanceExited:
		// The agent may replace a container even though the restart policy does not call for a restart. Report that
		// container as Waiting: once it is reported as Terminated, the API server rejects any other state.
		replacedAgainstPolicy := inst.ID == mem.Replaced.ID && in.Memory.Stop == nil && !pods.ShouldRestart(c, in.Pod.Spec.RestartPolicy, inst.ExitCode)
		if mem.Waiting != nil || replacedAgainstPolicy {
			s.LastTerminationState.Terminated = terminated(in, inst)
			return
		}
		s.State = v1.ContainerState{Terminated: terminated(in, inst)}
	}
}

// instances returns the latest and the previous run of a container. The previous run is nil unless it has exited.
func instances(in Input, name string) (newest, before *podlife.Instance) {
	for i := range in.Observed.Instances {
		inst := &in.Observed.Instances[i]
		if inst.Name != name {
			continue
		}
		switch {
		case newest == nil || inst.Attempt > newest.Attempt:
			newest, before = inst, newest
		case before == nil || inst.Attempt > before.Attempt:
			before = inst
		}
	}
	if last := in.Memory.Containers[name].Last; last != nil && (newest == nil || last.Attempt > newest.Attempt) {
		// The runtime has removed the container's latest instance, so use the copy that the agent saved.
		newest, before = last, newest
	}
	if before != nil && before.State != podlife.InstanceExited {
		before = nil
	}
	return newest, before
}

// lastTermination reconstructs LastTerminationState when the runtime has no record of the previous instance. It returns
// a synthetic state after RestartAllContainers, and otherwise uses the previous status.
func lastTermination(s v1.ContainerStatus, mem podlife.ContainerMemory, previous []v1.ContainerStatus) v1.ContainerState {
	if mem.Reset != nil && mem.Reset.Attempt == int(s.RestartCount)-1 {
		return v1.ContainerState{Terminated: restartedAllTermination()}
	}
	for _, p := range previous {
		switch {
		case p.Name != s.Name:
		case p.ContainerID != s.ContainerID && p.State.Terminated != nil:
			return v1.ContainerState{Terminated: p.State.Terminated}
		case p.LastTerminationState.Terminated != nil && p.LastTerminationState.Terminated.ContainerID == s.ContainerID:
			// Skip this termination: it belongs to the current instance, which was never restarted, so it is the
			// container's current state rather than its last state.
		default:
			return p.LastTerminationState
		}
	}
	return v1.ContainerState{}
}

func restartedAllTermination() *v1.ContainerStateTerminated {
	return &v1.ContainerStateTerminated{
		Reason: restartingAll, ExitCode: 137,
		Message: "The container is removed because RestartAllContainers in place",
	}
}

// setRestartingAll sets the status of a container that a RestartAllContainers rule has removed and that has not started
// again yet.
func setRestartingAll(mem podlife.ContainerMemory, s *v1.ContainerStatus) {
	if mem.Reset == nil {
		return
	}
	s.RestartCount = int32(mem.Reset.Attempt) + 1
	s.LastTerminationState.Terminated = restartedAllTermination()
	if mem.Waiting == nil {
		s.State.Waiting = &v1.ContainerStateWaiting{
			Reason: restartingAll, Message: "The container is removed because RestartAllContainers in place",
		}
	}
}

// setInferredCompletion marks an init container without an exit record as completed if a main container was created,
// which implies that initialization succeeded.
func setInferredCompletion(in Input, c *v1.Container, s *v1.ContainerStatus) {
	init := slices.ContainsFunc(in.Pod.Spec.InitContainers, func(i v1.Container) bool { return i.Name == c.Name })
	if !init || pods.IsSidecar(c) || s.RestartCount > 0 {
		return
	}
	for i := range in.Pod.Spec.Containers {
		if newest, _ := instances(in, in.Pod.Spec.Containers[i].Name); newest != nil && in.Memory.InitializedSandbox != "" {
			s.State = v1.ContainerState{Terminated: &v1.ContainerStateTerminated{
				Reason:  "Completed",
				Message: "Unable to get init container status from container runtime and pod has been initialized, treat it as exited normally",
			}}
			return
		}
	}
}

func waiting(in Input, mem podlife.ContainerMemory) *v1.ContainerStateWaiting {
	if mem.Waiting != nil {
		return &v1.ContainerStateWaiting{Reason: mem.Waiting.Reason, Message: mem.Waiting.Message}
	}
	return defaultWaiting(in)
}

func defaultWaiting(in Input) *v1.ContainerStateWaiting {
	if len(in.Pod.Spec.InitContainers) > 0 {
		return &v1.ContainerStateWaiting{Reason: podInitializing}
	}
	return &v1.ContainerStateWaiting{Reason: containerCreating}
}

func terminated(in Input, i *podlife.Instance) *v1.ContainerStateTerminated {
	return &v1.ContainerStateTerminated{
		ExitCode: i.ExitCode, Reason: i.Reason, Message: truncateMessage(in.Pod, i.Message),
		StartedAt: apiTime(i.StartedAt), FinishedAt: apiTime(i.FinishedAt),
		ContainerID: containerID(in, i),
	}
}

// maxMessageBytes is the total size of the termination messages of all containers of a pod; each container gets an
// equal share (API documentation of terminationMessagePath).
const maxMessageBytes = 12 << 10

// truncateMessage cuts a termination message to the container's share of maxMessageBytes.
func truncateMessage(pod *v1.Pod, message string) string {
	part := maxMessageBytes / max(1, len(pod.Spec.InitContainers)+len(pod.Spec.Containers)+len(pod.Spec.EphemeralContainers))
	if len(message) <= part {
		return message
	}
	return strings.ToValidUTF8(message[:part], "")
}

func containerID(in Input, i *podlife.Instance) string { return in.Runtime + "://" + i.ID }

// setReady sets s.Started if the container is running and has passed its startup probe, and s.Ready if it has also
// passed its readiness probe.
func setReady(in Input, c *v1.Container, s *v1.ContainerStatus) {
	probe := in.Memory.Containers[c.Name].Probe
	if containerID(in, &podlife.Instance{ID: probe.ID}) != s.ContainerID {
		probe = podlife.Probe{}
	}
	up := s.State.Running != nil
	started := up && (c.StartupProbe == nil || probe.Startup.Verdict == podlife.Success)
	s.Started = &started
	s.Ready = started && (c.ReadinessProbe == nil || probe.Readiness.Verdict == podlife.Success)
}

// containerResources returns the resources in effect. For a running container, it prefers the values that the runtime
// reports, then the values last sent to the runtime. It falls back to the spec.
func containerResources(in Input, c *v1.Container, mem podlife.ContainerMemory, inst *podlife.Instance) *v1.ResourceRequirements {
	switch {
	case inst.State != podlife.InstanceRunning:
	case inst.Resources != nil:
		return inst.Resources
	case mem.Resources != nil:
		return withPodLimits(in, withExtra(in.Pod, c.Name, mem.Resources))
	default:
		return withPodLimits(in, withExtra(in.Pod, c.Name, &c.Resources))
	}
	return c.Resources.DeepCopy()
}

func mounts(c *v1.Container, recursive bool) []v1.VolumeMountStatus {
	var out []v1.VolumeMountStatus
	for _, m := range c.VolumeMounts {
		s := v1.VolumeMountStatus{Name: m.Name, MountPath: m.MountPath, ReadOnly: m.ReadOnly}
		if m.ReadOnly {
			mode := v1.RecursiveReadOnlyDisabled
			if w := m.RecursiveReadOnly; w != nil && recursive && *w != v1.RecursiveReadOnlyDisabled {
				mode = v1.RecursiveReadOnlyEnabled
			}
			s.RecursiveReadOnly = &mode
		}
		out = append(out, s)
	}
	return out
}

// apiTime rounds a time to seconds, as the API does, so that a status equals the one that comes
// back from the API server.
func apiTime(t time.Time) metav1.Time { return metav1.NewTime(t).Rfc3339Copy() }
