package metrics

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// Starts counts attempts to start sandboxes and containers. Pods are identified by their UID.
type Starts struct {
	pods, podErrors, userns, usernsErrors prometheus.Counter
	containers, containerErrors           *prometheus.CounterVec
	// usernsPods is the set of pods with a user namespace whose start has not failed so far. A pod is removed on its
	// first error, so that the error metric counts each sandbox at most once.
	usernsPods sync.Map
}

func newStarts(r prometheus.Registerer) *Starts {
	return &Starts{
		pods:            counter(r, "kubelet_started_pods_total", "Attempts to start a pod sandbox.").WithLabelValues(),
		podErrors:       counter(r, "kubelet_started_pods_errors_total", "Failed attempts to start a pod sandbox.").WithLabelValues(),
		userns:          counter(r, "kubelet_started_user_namespaced_pods_total", "Attempts to start a pod with a user namespace.").WithLabelValues(),
		usernsErrors:    counter(r, "kubelet_started_user_namespaced_pods_errors_total", "Pod starts with a user namespace in which the sandbox or a container failed to start.").WithLabelValues(),
		containers:      counter(r, "kubelet_started_containers_total", "Attempts to start a container.", "container_type"),
		containerErrors: counter(r, "kubelet_started_containers_errors_total", "Failed attempts to start a container.", "container_type", "code"),
	}
}

// Sandbox counts an attempt to start a sandbox.
func (s *Starts) Sandbox(pod string, userNamespace, failed bool) {
	s.pods.Inc()
	if userNamespace {
		s.userns.Inc()
		s.usernsPods.Store(pod, nil)
	}
	if failed {
		s.podErrors.Inc()
		s.podFailed(pod)
	}
}

// Container counts an attempt to start a container. code is the reason of a failure, such as "ErrImagePull", or empty.
func (s *Starts) Container(pod, containerType, code string) {
	s.containers.WithLabelValues(containerType).Inc()
	if code != "" {
		s.containerErrors.WithLabelValues(containerType, code).Inc()
		s.podFailed(pod)
	}
}

// Forget drops the state of a pod that starts no more containers.
func (s *Starts) Forget(pod string) { s.usernsPods.Delete(pod) }

func (s *Starts) podFailed(pod string) {
	if _, first := s.usernsPods.LoadAndDelete(pod); first {
		s.usernsErrors.Inc()
	}
}
