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

// ContainerMetrics reports container metrics under cAdvisor's names. A runtime without them returns an error.
type ContainerMetrics interface {
	ListMetricDescriptors(context.Context, *runtimeapi.ListMetricDescriptorsRequest) (*runtimeapi.ListMetricDescriptorsResponse, error)
	ListPodSandboxMetrics(context.Context, *runtimeapi.ListPodSandboxMetricsRequest) (*runtimeapi.ListPodSandboxMetricsResponse, error)
}

// CgroupMetrics returns the metrics of all containers, their pods and the given cgroups. The runtime's descriptors apply,
// except that metrics whose names end in "_seconds_total" are in nanoseconds.
type CgroupMetrics func(ctx context.Context, cgroups []string) ([]*runtimeapi.Metric, error)

// cgroupSamples adds the samples of containers, pods and the node from the best source that the runtime has.
func (p *Provider) cgroupSamples(ctx context.Context, s *samples) error {
	if p.cfg.CgroupMetrics == nil {
		summary, err := p.Summary(ctx, true)
		if err == nil {
			cadvisorMetrics(s, summary, p.containerMetrics(ctx))
		}
		return err
	}
	described, err := p.cfg.Runtime.ListMetricDescriptors(ctx, &runtimeapi.ListMetricDescriptorsRequest{})
	if err != nil {
		return err
	}
	pods := p.cfg.Cgroups.Pods
	metrics, err := p.cfg.CgroupMetrics(ctx, []string{"/", pods, pods + "/burstable", pods + "/besteffort"})
	(&runtimeMetrics{descriptors: byName(described), nanoseconds: true}).add(s, metrics, nil)
	return err
}

// machineMetrics adds the host's capacity.
func (p *Provider) machineMetrics(s *samples) {
	if p.cfg.Machine == nil {
		return
	}
	status := p.cfg.Machine().Status
	info, swap := status.NodeInfo, 0.0
	if info.Swap != nil && info.Swap.Capacity != nil {
		swap = float64(*info.Swap.Capacity)
	}
	l := labels{"boot_id": info.BootID, "machine_id": info.MachineID, "system_uuid": info.SystemUUID}
	s.add("machine_cpu_cores", gauge, "Logical CPUs of the host.", l, float64(status.Capacity.Cpu().Value()), metav1.Time{})
	s.add("machine_memory_bytes", gauge, "Memory of the host.", l, float64(status.Capacity.Memory().Value()), metav1.Time{})
	s.add("machine_swap_bytes", gauge, "Swap space of the host.", l, swap, metav1.Time{})
}

// cpuUsage names the CPU time metric. Its value comes from the stats summary, because CRI metrics
// have only whole seconds.
const cpuUsage = "container_cpu_usage_seconds_total"

// runtimeMetrics are the metrics of a runtime, with their descriptors by name.
type runtimeMetrics struct {
	descriptors map[string]*runtimeapi.MetricDescriptor
	pods        []*runtimeapi.PodSandboxMetrics
	nanoseconds bool // the unit of the counters of seconds
}

// containerMetrics returns the runtime's container metrics, or nil if they are
// unsupported or unavailable.
func (p *Provider) containerMetrics(ctx context.Context) *runtimeMetrics {
	described, err := p.cfg.Runtime.ListMetricDescriptors(ctx, &runtimeapi.ListMetricDescriptorsRequest{})
	if err != nil {
		return nil
	}
	metrics, err := p.cfg.Runtime.ListPodSandboxMetrics(ctx, &runtimeapi.ListPodSandboxMetricsRequest{})
	if err != nil {
		p.cfg.Log.Warn("Failed to read container metrics", "err", err)
		return nil
	}
	return &runtimeMetrics{descriptors: byName(described), pods: metrics.GetPodMetrics()}
}

func byName(described *runtimeapi.ListMetricDescriptorsResponse) map[string]*runtimeapi.MetricDescriptor {
	out := map[string]*runtimeapi.MetricDescriptor{}
	for _, d := range described.GetDescriptors() {
		out[d.Name] = d
	}
	return out
}

// cadvisorMetrics adds the samples for /metrics/cadvisor. Container metrics come from the runtime if it
// reports any, and otherwise from the stats summary.
func cadvisorMetrics(s *samples, summary *statsapi.Summary, runtime *runtimeMetrics) {
	usageSamples(s, labels{"id": "/", "container": "", "pod": "", "namespace": ""}, summary.Node.CPU, summary.Node.Memory, summary.Node.IO)
	cpus := map[string]*statsapi.CPUStats{}
	for i := range summary.Pods {
		pod := &summary.Pods[i]
		usageSamples(s, labels{"container": "", "pod": pod.PodRef.Name, "namespace": pod.PodRef.Namespace}, pod.CPU, pod.Memory, pod.IO)
		for j := range pod.Containers {
			c := &pod.Containers[j]
			cpus[containerKey(pod.PodRef.Namespace, pod.PodRef.Name, c.Name)] = c.CPU
			if runtime == nil {
				usageSamples(s, labels{"container": c.Name, "pod": pod.PodRef.Name, "namespace": pod.PodRef.Namespace}, c.CPU, c.Memory, c.IO)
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
		value := float64(m.GetValue().GetValue())
		if r.nanoseconds && strings.HasSuffix(m.Name, "_seconds_total") {
			value /= 1e9
		}
		s.add(m.Name, kind, d.Help, l, value, metav1.NewTime(time.Unix(0, m.GetTimestamp())))
	}
}

// usageSamples adds the CPU time, memory and pressure of a container, a pod or the host.
func usageSamples(s *samples, l labels, cpu *statsapi.CPUStats, m *statsapi.MemoryStats, io *statsapi.IOStats) {
	withCPU := maps.Clone(l)
	withCPU["cpu"] = "total"
	s.cpuSeconds(cpuUsage, "Cumulative cpu time consumed in seconds.", withCPU, cpu)
	if cpu != nil {
		s.pressure("cpu", l, cpu.PSI, cpu.Time)
	}
	if io != nil {
		s.pressure("io", l, io.PSI, io.Time)
	}
	if m == nil {
		return
	}
	s.pressure("memory", l, m.PSI, m.Time)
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
