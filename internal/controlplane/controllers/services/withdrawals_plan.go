package services

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	library "k8s.io/endpointslice"
	"k8s.io/endpointslice/util"

	"github.com/proa-project/proa/internal/kube/standing"
)

// withdraw returns a Service's pods as its endpoints should show them. A pod is withdrawn if each of its ports is also
// served on a node with a better standing. It then appears as terminating if its node is about to stop it, and
// otherwise as not ready. The pods in the API do not change.
func withdraw(service *v1.Service, pods []*v1.Pod, nodes standing.Table) []*v1.Pod {
	standingOf := func(pod *v1.Pod) standing.Standing { return nodes[pod.Spec.NodeName].Standing }
	if !slices.ContainsFunc(pods, func(pod *v1.Pod) bool { return standingOf(pod) != standing.Good }) {
		return pods
	}

	best := map[string]standing.Standing{} // by port
	for _, pod := range pods {
		if !util.ShouldPodBeInEndpoints(pod, false) || !util.IsPodReady(pod) {
			continue
		}
		for _, port := range servedPorts(service, pod) {
			if soFar, seen := best[port]; !seen || standingOf(pod) < soFar {
				best[port] = standingOf(pod)
			}
		}
	}

	shown := slices.Clone(pods)
	for i, pod := range pods {
		isNeeded := func(port string) bool {
			s, seen := best[port]
			return !seen || s >= standingOf(pod)
		}
		if standingOf(pod) == standing.Good || !standing.Withdraws(service, util.ShouldSetHostname(pod, service)) ||
			slices.ContainsFunc(servedPorts(service, pod), isNeeded) {
			continue
		}

		changed := *pod
		if standingOf(pod) == standing.Stopping {
			changed.DeletionTimestamp = &metav1.Time{}
		} else {
			changed.Status.Conditions = nil
		}
		shown[i] = &changed
	}
	return shown
}

// servedPorts returns the names of the Service's ports that a pod has. A Service without ports counts as one port.
func servedPorts(service *v1.Service, pod *v1.Pod) (names []string) {
	if len(service.Spec.Ports) == 0 {
		return []string{""}
	}
	for i, port := range service.Spec.Ports {
		if _, err := library.FindPort(pod, &service.Spec.Ports[i]); err == nil {
			names = append(names, port.Name)
		}
	}
	return names
}
