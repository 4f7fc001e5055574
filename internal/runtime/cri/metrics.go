package cri

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/cgroup"
)

// metric describes a container or pod metric, named as in cAdvisor. Its labels are added to commonLabels.
type metric struct {
	name, help string
	kind       runtimeapi.MetricType
	labels     []string
	read       func(*reading) []sample
}

// sample is one value of a metric, with the values of the metric's own labels.
type sample struct {
	value  uint64
	labels []string
}

// reading holds the raw data of one container or pod, from which metric samples are derived.
type reading struct {
	stats     keeper.Stats
	details   cgroup.Details
	limits    cgroup.Limits
	created   time.Time
	started   time.Time
	disk      Usage
	volume    unix.Statfs_t // statistics of the file system with the writable layers
	openFiles uint64        // soft RLIMIT_NOFILE of the init process
	links     []link
}

// commonLabels are the labels of every sample.
var commonLabels = []string{"container", "id", "image", "name", "namespace", "pod"}

// ListMetricDescriptors describes the metrics of ListPodSandboxMetrics.
func (s *Service) ListMetricDescriptors(context.Context, *runtimeapi.ListMetricDescriptorsRequest) (*runtimeapi.ListMetricDescriptorsResponse, error) {
	resp := &runtimeapi.ListMetricDescriptorsResponse{}
	for _, m := range slices.Concat(containerMetrics(), podMetrics()) {
		resp.Descriptors = append(resp.Descriptors, &runtimeapi.MetricDescriptor{
			Name: m.name, Help: m.help, LabelKeys: slices.Concat(commonLabels, m.labels),
		})
	}
	return resp, nil
}

// metricsFrom evaluates the given metric definitions against r.
func metricsFrom(from []metric, r *reading, labels []string, at time.Time) []*runtimeapi.Metric {
	var out []*runtimeapi.Metric
	for _, m := range from {
		for _, v := range m.read(r) {
			out = append(out, &runtimeapi.Metric{
				Name: m.name, MetricType: m.kind, Timestamp: at.UnixNano(), Value: value(v.value),
				LabelValues: slices.Concat(labels, v.labels),
			})
		}
	}
	return out
}

// listMetrics reads the metrics of all ready pods, with times in whole seconds, because the CRI's values are integers.
func (s *Service) listMetrics(ctx context.Context) ([]*runtimeapi.PodSandboxMetrics, error) {
	pods, err := s.readMetrics(ctx)
	for _, pod := range pods {
		for _, c := range pod.ContainerMetrics {
			for _, m := range c.Metrics {
				if strings.HasSuffix(m.Name, "_seconds_total") {
					m.Value.Value /= uint64(time.Second)
				}
			}
		}
	}
	return pods, err
}

// readMetrics reads the metrics of all ready pods, with times in nanoseconds.
func (s *Service) readMetrics(ctx context.Context) ([]*runtimeapi.PodSandboxMetrics, error) {
	hierarchies, err := hostCgroups()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	pods := slices.DeleteFunc(slices.Collect(maps.Values(s.sandboxes)), func(sb *sandbox) bool { return !sb.ready() })
	s.mu.Unlock()
	containers := s.selectContainers(false, func(*container) bool { return true })
	ids := make([]string, 0, len(containers))
	for _, c := range containers {
		ids = append(ids, c.id)
	}
	readings, err := s.readStats(ctx, ids)
	if err != nil {
		return nil, err
	}
	var volume unix.Statfs_t
	if err := unix.Statfs(s.cfg.LayersDir, &volume); err != nil {
		return nil, fmt.Errorf("stat the container file system: %w", err)
	}
	now := time.Now()
	out := make([]*runtimeapi.PodSandboxMetrics, 0, len(pods))
	for _, sb := range pods {
		pod := &runtimeapi.PodSandboxMetrics{PodSandboxId: sb.id, Metrics: s.metricsOfPod(sb, now)}
		for _, c := range containers {
			st, ok := readings[c.id]
			if c.sandbox != sb || !ok {
				continue
			}
			r := &reading{stats: st, details: hierarchies.Details(c.record.Cgroup), limits: hierarchies.Limits(c.record.Cgroup), disk: s.diskUsage(ctx, c).usage, volume: volume}
			pod.ContainerMetrics = append(pod.ContainerMetrics, s.metricsOfContainer(c, r, now))
		}
		out = append(out, pod)
	}
	return out, nil
}

func (s *Service) metricsOfPod(sb *sandbox, now time.Time) []*runtimeapi.Metric {
	s.mu.Lock()
	pid, group := sb.status.PID, sb.status.Cgroup
	s.mu.Unlock()
	if pid == 0 || hostNetwork(sb.config()) {
		return nil
	}
	m := sb.config().Metadata
	// As with containerd, a sandbox has an image but no container name. Dashboards filter by both.
	labels := []string{"", group, "pause", sb.id, m.GetNamespace(), m.GetName()}
	return metricsFrom(podMetrics(), &reading{links: readLinks(pid)}, labels, now)
}

func (s *Service) metricsOfContainer(c *container, r *reading, now time.Time) *runtimeapi.ContainerMetrics {
	s.mu.Lock()
	record, st := c.record, c.status
	s.mu.Unlock()
	r.created, r.started = st.CreatedAt, st.StartedAt
	r.limits.Shares = uint64(record.Config.GetLinux().GetResources().GetCpuShares()) // a container's weight is not linear in them
	var limit unix.Rlimit
	if st.PID > 0 && unix.Prlimit(st.PID, unix.RLIMIT_NOFILE, nil, &limit) == nil {
		r.openFiles = limit.Cur
	}
	m := c.sandbox.config().Metadata
	labels := []string{record.Config.Metadata.GetName(), record.Cgroup, record.Config.GetImage().GetUserSpecifiedImage(), c.id, m.GetNamespace(), m.GetName()}
	return &runtimeapi.ContainerMetrics{ContainerId: c.id, Metrics: metricsFrom(containerMetrics(), r, labels, now)}
}

// ListPodSandboxMetrics returns the metrics of all ready pods.
func (s *Service) ListPodSandboxMetrics(ctx context.Context, _ *runtimeapi.ListPodSandboxMetricsRequest) (*runtimeapi.ListPodSandboxMetricsResponse, error) {
	list, err := s.listMetrics(ctx)
	return &runtimeapi.ListPodSandboxMetricsResponse{PodMetrics: list}, err
}

// StreamPodSandboxMetrics sends the result of ListPodSandboxMetrics in several messages.
func (s *Service) StreamPodSandboxMetrics(_ *runtimeapi.StreamPodSandboxMetricsRequest, stream grpc.ServerStreamingServer[runtimeapi.StreamPodSandboxMetricsResponse]) error {
	list, err := s.listMetrics(stream.Context())
	if err != nil {
		return err
	}
	return sendChunks(list, func(c []*runtimeapi.PodSandboxMetrics) error {
		return stream.Send(&runtimeapi.StreamPodSandboxMetricsResponse{PodSandboxMetrics: c})
	})
}
