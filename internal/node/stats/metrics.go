package stats

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
)

const (
	counter = prometheus.CounterValue
	gauge   = prometheus.GaugeValue
)

type labels = prometheus.Labels

// samples collects the samples of one response. Unlike registered metrics, they have timestamps and varying labels.
type samples struct {
	all  []prometheus.Metric
	help map[string]string // help text by metric name; the first one wins
}

// Describe sends nothing: the samples are not known in advance.
func (s *samples) Describe(chan<- *prometheus.Desc) {}

// Collect sends all samples.
func (s *samples) Collect(out chan<- prometheus.Metric) {
	for _, m := range s.all {
		out <- m
	}
}

// add adds one sample; a zero time means no timestamp.
func (s *samples) add(name string, kind prometheus.ValueType, help string, l labels, value float64, at metav1.Time) {
	if s.help == nil {
		s.help = map[string]string{}
	}
	if first, ok := s.help[name]; ok {
		help = first
	}
	s.help[name] = help
	m, err := prometheus.NewConstMetric(prometheus.NewDesc(name, help, nil, l), kind, value)
	if err != nil {
		m = prometheus.NewInvalidMetric(prometheus.NewInvalidDesc(err), err)
	} else if !at.IsZero() {
		m = prometheus.NewMetricWithTimestamp(at.Time, m)
	}
	s.all = append(s.all, m)
}

// cpuSeconds adds a counter of CPU time, if it is known.
func (s *samples) cpuSeconds(name, help string, l labels, cpu *statsapi.CPUStats) {
	if cpu != nil && cpu.UsageCoreNanoSeconds != nil {
		s.add(name, counter, help, l, float64(*cpu.UsageCoreNanoSeconds)/1e9, cpu.Time)
	}
}

// gauge adds a gauge, if its value is known.
func (s *samples) gauge(name, help string, l labels, value *uint64, at metav1.Time) {
	if value != nil {
		s.add(name, gauge, help, l, float64(*value), at)
	}
}

// page returns a metrics handler that serves the samples from the write callback together with the gatherers' metrics.
func page(log *slog.Logger, write func(context.Context, *samples), also ...prometheus.Gatherer) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s, registry := &samples{}, prometheus.NewRegistry()
		write(r.Context(), s)
		registry.MustRegister(s)
		promhttp.HandlerFor(append(prometheus.Gatherers{registry}, also...), promhttp.HandlerOpts{
			ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn), ErrorHandling: promhttp.ContinueOnError,
		}).ServeHTTP(w, r)
	})
}

// Agent serves /metrics: the agent's own metrics, and those of its pods and their claims.
func (p *Provider) Agent() http.Handler {
	var also []prometheus.Gatherer
	if p.cfg.AgentMetrics != nil {
		also = append(also, p.cfg.AgentMetrics)
	}
	return page(p.cfg.Log, func(ctx context.Context, s *samples) {
		agentMetrics(s, p.summaryOrNil(ctx, false))
		p.volumeMetrics(s)
		directoryMetrics(s, p.storedUsage())
	}, also...)
}

// Resource serves /metrics/resource, which metrics-server reads.
func (p *Provider) Resource() http.Handler {
	return page(p.cfg.Log, func(ctx context.Context, s *samples) { resourceMetrics(s, p.summaryOrNil(ctx, true)) })
}

// CAdvisor serves /metrics/cadvisor.
func (p *Provider) CAdvisor() http.Handler {
	return page(p.cfg.Log, func(ctx context.Context, s *samples) {
		failed := 0.0
		if err := p.cgroupSamples(ctx, s); err != nil {
			p.cfg.Log.Warn("Failed to read container metrics", "err", err)
			failed = 1
		}
		s.add("container_scrape_error", gauge, "1 if there was an error while getting container metrics, 0 otherwise", nil, failed, metav1.Time{})
		p.diskMetrics(s)
		p.machineMetrics(s)
	})
}

func (p *Provider) summaryOrNil(ctx context.Context, onlyCPUAndMemory bool) *statsapi.Summary {
	summary, err := p.Summary(ctx, onlyCPUAndMemory)
	if err != nil {
		p.cfg.Log.Warn("Serving metrics without stats", "err", err)
		return nil
	}
	return summary
}

// agentMetrics adds the kubelet metrics for the node name, running pods and containers, and volume usage.
func agentMetrics(s *samples, summary *statsapi.Summary) {
	if summary == nil {
		return
	}
	containers := 0
	for i := range summary.Pods {
		containers += len(summary.Pods[i].Containers)
	}
	s.add("kubelet_node_name", gauge, "The node's name. The count is always 1.", labels{"node": summary.Node.NodeName}, 1, metav1.Time{})
	s.add("kubelet_running_pods", gauge, "Number of pods that have a running pod sandbox", nil, float64(len(summary.Pods)), metav1.Time{})
	s.add("kubelet_running_containers", gauge, "Number of containers currently running", labels{"container_state": "running"}, float64(containers), metav1.Time{})
	claimMetrics(s, summary.Pods)
}

// claimMetrics adds one set of metrics for each claim, however many pods use it.
func claimMetrics(s *samples, pods []statsapi.PodStats) {
	seen := map[statsapi.PVCReference]bool{}
	for i := range pods {
		for _, v := range pods[i].VolumeStats {
			if v.PVCRef == nil || seen[*v.PVCRef] {
				continue
			}
			seen[*v.PVCRef] = true
			l := labels{"namespace": v.PVCRef.Namespace, "persistentvolumeclaim": v.PVCRef.Name}
			for _, m := range []struct {
				name, help string
				value      *uint64
			}{
				{"capacity_bytes", "Capacity in bytes of the volume", v.CapacityBytes},
				{"available_bytes", "Number of available bytes in the volume", v.AvailableBytes},
				{"used_bytes", "Number of used bytes in the volume", v.UsedBytes},
				{"inodes", "Maximum number of inodes in the volume", v.Inodes},
				{"inodes_free", "Number of free inodes in the volume", v.InodesFree},
				{"inodes_used", "Number of used inodes in the volume", v.InodesUsed},
			} {
				s.gauge("kubelet_volume_stats_"+m.name, m.help, l, m.value, metav1.Time{})
			}
		}
	}
}

// volumeMetrics adds the desired and actual (mounted) volume counts for each volume plugin.
func (p *Provider) volumeMetrics(s *samples) {
	if p.cfg.VolumePlugin == nil {
		return
	}
	type group struct{ plugin, state string }
	count := map[group]int{}
	for _, pod := range p.cfg.Pods() {
		if pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed {
			continue
		}
		for i := range pod.Spec.Volumes {
			plugin, mounted := p.cfg.VolumePlugin(pod, pod.Spec.Volumes[i].Name)
			count[group{plugin, "desired_state_of_world"}]++
			if mounted {
				count[group{plugin, "actual_state_of_world"}]++
			}
		}
	}
	for of, n := range count {
		s.add("volume_manager_total_volumes", gauge, "Number of volumes in Volume Manager", labels{"plugin_name": of.plugin, "state": of.state}, float64(n), metav1.Time{})
	}
}

// resourceMetrics adds the metrics of /metrics/resource. A nil summary means that collection failed.
func resourceMetrics(s *samples, summary *statsapi.Summary) {
	failed := 0.0
	if summary == nil {
		failed = 1
	} else {
		s.cpuSeconds("node_cpu_usage_seconds_total", "Cumulative cpu time consumed by the node in core-seconds", nil, summary.Node.CPU)
		if m := summary.Node.Memory; m != nil {
			s.gauge("node_memory_working_set_bytes", "Current working set of the node in bytes", nil, m.WorkingSetBytes, m.Time)
		}
		if swap := summary.Node.Swap; swap != nil {
			s.gauge("node_swap_usage_bytes", "Current swap usage of the node in bytes", nil, swap.SwapUsageBytes, swap.Time)
		}
		for i := range summary.Pods {
			podResourceMetrics(s, &summary.Pods[i])
		}
	}
	s.add("scrape_error", gauge, "Deprecated: use resource_scrape_error", nil, failed, metav1.Time{})
	s.add("resource_scrape_error", gauge, "1 if there was an error while getting container metrics, 0 otherwise", nil, failed, metav1.Time{})
}

func podResourceMetrics(s *samples, pod *statsapi.PodStats) {
	for i := range pod.Containers {
		c := &pod.Containers[i]
		l := labels{"container": c.Name, "pod": pod.PodRef.Name, "namespace": pod.PodRef.Namespace}
		if !c.StartTime.IsZero() {
			s.add("container_start_time_seconds", gauge, "Start time of the container since unix epoch in seconds", l, float64(c.StartTime.UnixNano())/1e9, metav1.Time{})
		}
		s.cpuSeconds("container_cpu_usage_seconds_total", "Cumulative cpu time consumed by the container in core-seconds", l, c.CPU)
		if c.Memory != nil {
			s.gauge("container_memory_working_set_bytes", "Current working set of the container in bytes", l, c.Memory.WorkingSetBytes, c.Memory.Time)
		}
		if c.Swap != nil {
			s.gauge("container_swap_usage_bytes", "Current amount of the container swap usage in bytes", l, c.Swap.SwapUsageBytes, c.Swap.Time)
			if used, available := c.Swap.SwapUsageBytes, c.Swap.SwapAvailableBytes; used != nil && available != nil {
				s.gauge("container_swap_limit_bytes", "Current amount of the container swap limit in bytes", l, new(*used+*available), c.Swap.Time)
			}
		}
	}
	l := labels{"pod": pod.PodRef.Name, "namespace": pod.PodRef.Namespace}
	s.cpuSeconds("pod_cpu_usage_seconds_total", "Cumulative cpu time consumed by the pod in core-seconds", l, pod.CPU)
	if pod.Memory != nil {
		s.gauge("pod_memory_working_set_bytes", "Current working set of the pod in bytes", l, pod.Memory.WorkingSetBytes, pod.Memory.Time)
	}
	if pod.Swap != nil {
		s.gauge("pod_swap_usage_bytes", "Current amount of the pod swap usage in bytes", l, pod.Swap.SwapUsageBytes, pod.Swap.Time)
	}
}
