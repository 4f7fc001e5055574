package podstatus

import (
	"maps"

	v1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/proa-project/proa/internal/kube/saturate"
	"github.com/proa-project/proa/internal/node/container"
	"github.com/proa-project/proa/internal/node/podlife"
)

// setResources sets the pod-level resources: allocated ones, and those in effect.
func setResources(in Input, s *v1.PodStatus) {
	s.AllocatedResources = podRequests(in.Pod)
	s.Resources = in.Pod.Spec.Resources.DeepCopy()
	if s.Resources == nil {
		s.Resources = &v1.ResourceRequirements{}
	}
	if s.Phase != v1.PodRunning {
		s.Resources.Requests = maps.Clone(s.AllocatedResources)
		s.Resources.Limits = podLimits(in.Pod)
		return
	}
	setFromCgroup(in, s.Resources)
	if _, set := s.Resources.Requests[v1.ResourceMemory]; !set {
		setQuantity(&s.Resources.Requests, v1.ResourceMemory, s.AllocatedResources)
	}
}

// podRequests and podLimits saturate their sums. The API server would store a different value for a
// sum beyond int64, and the status would never match the object.
func podRequests(pod *v1.Pod) v1.ResourceList {
	return saturate.Resources(resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{}))
}

func podLimits(pod *v1.Pod) v1.ResourceList {
	return saturate.Resources(resourcehelper.PodLimits(pod, resourcehelper.PodResourcesOptions{}))
}

// setFromCgroup sets the values that the pod's cgroup has. Memory requests are not among them.
func setFromCgroup(in Input, r *v1.ResourceRequirements) {
	sized := in.Pod
	if in.Memory.CgroupAllocation != nil {
		sized = in.Memory.CgroupAllocation.ApplyTo(in.Pod)
	}
	cgroup := container.PodResources(sized)
	if cgroup.CpuShares > container.MinShares {
		setQuantity(&r.Requests, v1.ResourceCPU, podRequests(sized))
	}
	limits := podLimits(sized)
	if cgroup.CpuQuota != 0 {
		setQuantity(&r.Limits, v1.ResourceCPU, limits)
	}
	if cgroup.MemoryLimitInBytes != 0 {
		setQuantity(&r.Limits, v1.ResourceMemory, limits)
	}
}

func setQuantity(list *v1.ResourceList, name v1.ResourceName, from v1.ResourceList) {
	amount, ok := from[name]
	if !ok {
		return
	}
	if *list == nil {
		*list = v1.ResourceList{}
	}
	(*list)[name] = amount
}

// resizeConditions returns the conditions PodResizePending and PodResizeInProgress, if they apply.
func resizeConditions(in Input, s *v1.PodStatus) []v1.PodCondition {
	if s.Phase == v1.PodSucceeded || s.Phase == v1.PodFailed {
		return nil
	}
	var out []v1.PodCondition
	add := func(kind v1.PodConditionType, r *podlife.ResizeCondition) {
		if r != nil {
			out = append(out, v1.PodCondition{
				Type: kind, Status: v1.ConditionTrue, Reason: r.Reason, Message: r.Message,
				ObservedGeneration: r.Generation, LastTransitionTime: apiTime(r.Since),
			})
		}
	}
	add(v1.PodResizePending, in.Memory.ResizePending)
	add(v1.PodResizeInProgress, in.Memory.ResizeInProgress)
	return out
}
