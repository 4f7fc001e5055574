// Package metrics defines the node agent's own metrics. They have the names, labels and buckets of the kubelet's, so
// that existing rules and dashboards work.
package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// Metrics holds the metrics of one node agent. It is safe for concurrent use.
type Metrics struct {
	// Agent is served at /metrics, and Probes at /metrics/probes.
	Agent, Probes *prometheus.Registry
	Starts        *Starts

	podStart, podWorker                              prometheus.ObserverVec
	runtimeOperations, runtimeErrors                 *prometheus.CounterVec
	runtimeDuration, cgroupDuration, storageDuration prometheus.ObserverVec
	relistDuration, relistInterval                   prometheus.Observer
	evictions, terminated                            *prometheus.CounterVec
	podsRequests                                     map[string]*prometheus.CounterVec // keyed by pods API method; "" is the total
	podsWatchesDropped                               prometheus.Counter
	probes                                           *prometheus.CounterVec
	probeDuration                                    prometheus.ObserverVec

	lastRelist time.Time // only accessed by Relisted
}

// New returns a new set of metrics. The given collectors are added to the Agent registry.
func New(others ...prometheus.Collector) *Metrics {
	m := &Metrics{Agent: prometheus.NewRegistry(), Probes: prometheus.NewRegistry()}
	m.Agent.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.Agent.MustRegister(others...)

	m.Starts = newStarts(m.Agent)
	m.podStart = histogram(m.Agent, "kubelet_pod_start_duration_seconds", "Duration in seconds from kubelet seeing a pod for the first time to the pod starting to run", podStartBuckets)
	m.podStart.WithLabelValues() // export the series before the first pod starts
	m.podWorker = histogram(m.Agent, "kubelet_pod_worker_duration_seconds", "Duration in seconds to sync a single pod. Broken down by operation type: create, update, or sync", podStartBuckets, "operation_type")
	m.runtimeOperations = counter(m.Agent, "kubelet_runtime_operations_total", "Cumulative number of runtime operations by operation type.", "operation_type")
	m.runtimeErrors = counter(m.Agent, "kubelet_runtime_operations_errors_total", "Cumulative number of runtime operation errors by operation type.", "operation_type")
	m.runtimeDuration = histogram(m.Agent, "kubelet_runtime_operations_duration_seconds", "Duration in seconds of runtime operations. Broken down by operation type.", prometheus.ExponentialBuckets(.005, 2.5, 14), "operation_type")
	m.cgroupDuration = histogram(m.Agent, "kubelet_cgroup_manager_duration_seconds", "Duration in seconds for cgroup manager operations. Broken down by method.", prometheus.DefBuckets, "operation_type")
	m.storageDuration = histogram(m.Agent, "storage_operation_duration_seconds", "Storage operation duration", []float64{.1, .25, .5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600}, "operation_name", "status")
	m.relistDuration = histogram(m.Agent, "kubelet_pleg_relist_duration_seconds", "Duration in seconds for relisting pods in PLEG.", prometheus.DefBuckets).WithLabelValues()
	m.relistInterval = histogram(m.Agent, "kubelet_pleg_relist_interval_seconds", "Interval in seconds between relisting in PLEG.", prometheus.DefBuckets).WithLabelValues()
	m.evictions = counter(m.Agent, "kubelet_evictions", "Cumulative number of pod evictions by eviction signal", "eviction_signal")
	m.terminated = counter(m.Agent, "kubelet_terminated_containers_total", "Cumulative number of container terminations.", "container_type", "exit_code", "reason")
	m.podsRequests = map[string]*prometheus.CounterVec{}
	for method, name := range map[string]string{"": "", "ListPods": "list_", "GetPod": "get_", "WatchPods": "watch_"} {
		m.podsRequests[method] = counter(m.Agent, "kubelet_pod_requests_"+name+"total", "Cumulative number of requests to the pods API, by all methods or by the one in the name. Broken down by server api version and status code.", "server_api_version", "status_code")
	}
	m.podsWatchesDropped = prometheus.NewCounter(prometheus.CounterOpts{Name: "kubelet_pod_watch_events_dropped_total", Help: "Cumulative number of pod watch events dropped."})
	m.Agent.MustRegister(m.podsWatchesDropped)
	m.probes = counter(m.Probes, "prober_probe_total", "Cumulative number of a liveness, readiness or startup probe for a container by result.", "probe_type", "result", "container", "pod", "namespace", "pod_uid")
	m.probeDuration = histogram(m.Probes, "prober_probe_duration_seconds", "Duration in seconds for a probe response.", prometheus.DefBuckets, "probe_type", "container", "pod", "namespace")
	return m
}

var podStartBuckets = []float64{0.5, 1, 2, 3, 4, 5, 6, 8, 10, 20, 30, 45, 60, 120, 180, 240, 300, 360, 480, 600, 900, 1200, 1800, 2700, 3600}

func counter(r prometheus.Registerer, name, help string, labels ...string) *prometheus.CounterVec {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	r.MustRegister(v)
	return v
}

func histogram(r prometheus.Registerer, name, help string, buckets []float64, labels ...string) prometheus.ObserverVec {
	v := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}, labels)
	r.MustRegister(v)
	return v
}

// RuntimeCalled counts a call to the container runtime, such as "run_podsandbox".
func (m *Metrics) RuntimeCalled(operation string, took time.Duration, err error) {
	m.runtimeOperations.WithLabelValues(operation).Inc()
	m.runtimeDuration.WithLabelValues(operation).Observe(took.Seconds())
	if err != nil {
		m.runtimeErrors.WithLabelValues(operation).Inc()
	}
}

// PodStarted records the time from first seeing a pod until it runs. It also reports this value in the pod worker
// duration metric. The kubelet measures its blocking SyncPod call there, but this agent has no equivalent.
func (m *Metrics) PodStarted(took time.Duration) {
	m.podStart.WithLabelValues().Observe(took.Seconds())
	m.podWorker.WithLabelValues("create").Observe(took.Seconds())
}

// Relisted records the duration of a periodic container relist. It must not be called concurrently.
func (m *Metrics) Relisted(took time.Duration) {
	now := time.Now()
	if !m.lastRelist.IsZero() {
		m.relistInterval.Observe(now.Sub(m.lastRelist).Seconds())
	}
	m.lastRelist = now
	m.relistDuration.Observe(took.Seconds())
}

// CgroupChanged counts the creation, update or destruction of a pod's cgroup.
func (m *Metrics) CgroupChanged(operation string, took time.Duration) {
	m.cgroupDuration.WithLabelValues(operation).Observe(took.Seconds())
}

// VolumesChanged counts a volume_mount or volume_unmount of all volumes of a pod.
func (m *Metrics) VolumesChanged(operation string, took time.Duration, failed bool) {
	status := "success"
	if failed {
		status = "fail-unknown"
	}
	m.storageDuration.WithLabelValues(operation, status).Observe(took.Seconds())
}

// PodEvicted counts an eviction by its signal, such as "memory.available".
func (m *Metrics) PodEvicted(signal string) { m.evictions.WithLabelValues(signal).Inc() }

// ContainerTerminated counts a container that has exited. kind is "container", "init_container" or
// "ephemeral_container".
func (m *Metrics) ContainerTerminated(kind string, exitCode int32, reason string) {
	m.terminated.WithLabelValues(kind, strconv.Itoa(int(exitCode)), reason).Inc()
}

// PodsRequested counts a request to the pods API by its method, such as "ListPods", and the name of its gRPC code.
func (m *Metrics) PodsRequested(method, code string) {
	for _, name := range []string{"", method} {
		m.podsRequests[name].WithLabelValues("v1alpha1", code).Inc()
	}
}

// PodsWatchDropped counts a watch of the pods API that was closed because its client was too slow.
func (m *Metrics) PodsWatchDropped() { m.podsWatchesDropped.Inc() }

// Probe identifies a probe of a container.
type Probe struct{ Type, Container, Pod, Namespace, PodUID string }

// Probed counts one attempt of a probe; result is "successful", "failed" or "unknown".
func (m *Metrics) Probed(p Probe, result string, took time.Duration) {
	m.probes.WithLabelValues(p.Type, result, p.Container, p.Pod, p.Namespace, p.PodUID).Inc()
	m.probeDuration.WithLabelValues(p.Type, p.Container, p.Pod, p.Namespace).Observe(took.Seconds())
}

// PodGone deletes the probe metrics of a pod.
func (m *Metrics) PodGone(uid, namespace, name string) {
	m.probes.DeletePartialMatch(prometheus.Labels{"pod_uid": uid})
	if v, ok := m.probeDuration.(*prometheus.HistogramVec); ok {
		v.DeletePartialMatch(prometheus.Labels{"namespace": namespace, "pod": name})
	}
}
