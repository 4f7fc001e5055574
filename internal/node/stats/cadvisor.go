package stats

import (
	"context"
	"maps"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
)

// ContainerMetrics is implemented by runtimes that report container metrics under cAdvisor's names.
type ContainerMetrics interface {
	ListMetricDescriptors(context.Context, *runtimeapi.ListMetricDescriptorsRequest) (*runtimeapi.ListMetricDescriptorsResponse, error)
	ListPodSandboxMetrics(context.Context, *runtimeapi.ListPodSandboxMetricsRequest) (*runtimeapi.ListPodSandboxMetricsResponse, error)
}

// cpuUsage names the CPU time metric. Its value comes from the stats summary, because CRI metrics
// have only whole seconds.
const cpuUsage = "container_cpu_usage_seconds_total"

// runtimeMetrics are the metrics of a runtime, with their descriptors by name.
type runtimeMetrics struct {
	descriptors map[string]*runtimeapi.MetricDescriptor
	pods        []*runtimeapi.PodSandboxMetrics
}

// containerMetrics returns the runtime's container metrics, or nil if they are
// unsupported or unavailable.
func (p *Provider) containerMetrics(ctx context.Context) *runtimeMetrics {
	runtime, ok := p.cfg.Runtime.(ContainerMetrics)
	if !ok {
		return nil
	}
	described, err := runtime.ListMetricDescriptors(ctx, &runtimeapi.ListMetricDescriptorsRequest{})
	if err != nil {
		return nil
	}
	metrics, err := runtime.ListPodSandboxMetrics(ctx, &runtimeapi.ListPodSandboxMetricsRequest{})
	if err != nil {
		p.cfg.Log.Warn("Failed to read container metrics", "err", err)
		return nil
	}
	out := &runtimeMetrics{descriptors: map[string]*runtimeapi.MetricDescriptor{}, pods: metrics.GetPodMetrics()}
	for _, d := range described.GetDescriptors() {
		out.descriptors[d.Name] = d
	}
	return out
}

// cadvisorMetrics adds the samples for /metrics/cadvisor. Container metrics come from the runtime if it
// reports any, and otherwise from the stats summary.
func cadvisorMetrics(s *samples, summary *statsapi.Summary, runtime *runtimeMetrics) {
	usageSamples(s, labels{"id": "/", "container": "", "pod": "", "namespace": ""}, summary.Node.CPU, summary.Node.Memory)
	cpus := map[string]*statsapi.CPUStats{}
	for i := range summary.Pods {
		pod := &summary.Pods[i]
		usageSamples(s, labels{"container": "", "pod": pod.PodRef.Name, "namespace": pod.PodRef.Namespace}, pod.CPU, pod.Memory)
		for j := range pod.Containers {
			c := &pod.Containers[j]
			cpus[containerKey(pod.PodRef.Namespace, pod.PodRef.Name, c.Name)] = c.CPU
			if runtime == nil {
				usageSamples(s, labels{"container": c.Name, "pod": pod.PodRef.Name, "namespace": pod.PodRef.Namespace}, c.CPU, c.Memory)
			}
		}
		if runtime == nil && pod.Network != nil {
			networkSamples(s, pod)
		}
	}
	if runtime == nil {
		return
	}
	for _, pod := range runtime.pods {
		runtime.add(s, pod.GetMetrics(), cpus)
		for _, c := range pod.GetContainerMetrics() {
			runtime.add(s, c.GetMetrics(), cpus)
		}
	}
}

func containerKey(namespace, pod, container string) string {
	return namespace + "/" + pod + "/" + container
}

// add converts CRI metrics to Prometheus samples. CPU usage comes from the cpus map instead, because CRI
// metrics have only whole seconds.
func (r *runtimeMetrics) add(s *samples, metrics []*runtimeapi.Metric, cpus map[string]*statsapi.CPUStats) {
	for _, m := range metrics {
		d := r.descriptors[m.GetName()]
		if d == nil || len(d.LabelKeys) != len(m.GetLabelValues()) {
			continue
		}
		l := labels{}
		for i, key := range d.LabelKeys {
			l[key] = m.LabelValues[i]
		}
		if m.Name == cpuUsage {
			if cpu := cpus[containerKey(l["namespace"], l["pod"], l["container"])]; cpu != nil {
				s.cpuSeconds(cpuUsage, d.Help, l, cpu)
				continue
			}
		}
		kind := gauge
		if m.MetricType == runtimeapi.MetricType_COUNTER {
			kind = counter
		}
		s.add(m.Name, kind, d.Help, l, float64(m.GetValue().GetValue()), metav1.NewTime(time.Unix(0, m.GetTimestamp())))
	}
}

// usageSamples adds the CPU time and the memory of a container, a pod or the host.
func usageSamples(s *samples, l labels, cpu *statsapi.CPUStats, m *statsapi.MemoryStats) {
	withCPU := maps.Clone(l)
	withCPU["cpu"] = "total"
	s.cpuSeconds(cpuUsage, "Cumulative cpu time consumed in seconds.", withCPU, cpu)
	if m == nil {
		return
	}
	s.gauge("container_memory_working_set_bytes", "Current working set in bytes.", l, m.WorkingSetBytes, m.Time)
	s.gauge("container_memory_usage_bytes", "Current memory usage in bytes, including all memory regardless of when it was accessed", l, m.UsageBytes, m.Time)
	s.gauge("container_memory_rss", "Size of RSS in bytes.", l, m.RSSBytes, m.Time)
}

func networkSamples(s *samples, pod *statsapi.PodStats) {
	for i := range pod.Network.Interfaces {
		link := &pod.Network.Interfaces[i]
		l := labels{"pod": pod.PodRef.Name, "namespace": pod.PodRef.Namespace, "interface": link.Name}
		for name, value := range map[string]*uint64{"receive_bytes": link.RxBytes, "receive_errors": link.RxErrors, "transmit_bytes": link.TxBytes, "transmit_errors": link.TxErrors} {
			if value != nil {
				s.add("container_network_"+name+"_total", counter, "Cumulative count of "+strings.ReplaceAll(name, "_", " "), l, float64(*value), pod.Network.Time)
			}
		}
	}
}
