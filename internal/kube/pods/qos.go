package pods

import (
	v1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"
)

// QOSClass returns status.qosClass. For a pod without one, such as a static pod that is not in the API yet, it
// computes the class.
func QOSClass(pod *v1.Pod) v1.PodQOSClass {
	if pod.Status.QOSClass != "" {
		return pod.Status.QOSClass
	}
	return ComputeQOSClass(pod)
}

// ComputeQOSClass computes the class from the spec: Guaranteed if requests and limits for CPU and memory are set
// and equal everywhere, BestEffort if none are set, else Burstable.
func ComputeQOSClass(pod *v1.Pod) v1.PodQOSClass {
	if resourcehelper.IsPodLevelResourcesSet(pod) {
		return classOf(pod.Spec.Resources)
	}
	class := v1.PodQOSClass("")
	for _, list := range [][]v1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			class = combine(class, classOf(&list[i].Resources))
		}
	}
	if class == "" {
		return v1.PodQOSBestEffort
	}
	return class
}

func classOf(r *v1.ResourceRequirements) v1.PodQOSClass {
	class := v1.PodQOSClass("")
	for _, name := range []v1.ResourceName{v1.ResourceCPU, v1.ResourceMemory} {
		request, limit := r.Requests[name], r.Limits[name]
		switch {
		case !request.Equal(limit):
			return v1.PodQOSBurstable
		case request.IsZero():
			class = combine(class, v1.PodQOSBestEffort)
		default:
			class = combine(class, v1.PodQOSGuaranteed)
		}
	}
	return class
}

// combine merges two QoS classes. The result is Burstable if they differ.
func combine(a, b v1.PodQOSClass) v1.PodQOSClass {
	if a == "" || a == b {
		return b
	}
	return v1.PodQOSBurstable
}
