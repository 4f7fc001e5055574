package scheduler

import (
	"strconv"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/legacyregistry"
)

// The metrics use kube-scheduler's names, labels and buckets, so that existing alerting rules and dashboards work. Like
// the Kubernetes libraries' metrics, they are in the global registry, which the API server serves.
var (
	scheduleAttempts = metrics.NewCounterVec(&metrics.CounterOpts{
		Subsystem: "scheduler", Name: "schedule_attempts_total", StabilityLevel: metrics.STABLE,
		Help: "Number of attempts to schedule pods, by the result. 'unschedulable' means a pod could not be scheduled, while 'error' means an internal scheduler problem.",
	}, []string{"result", "profile"})
	attemptDuration = metrics.NewHistogramVec(&metrics.HistogramOpts{
		Subsystem: "scheduler", Name: "scheduling_attempt_duration_seconds", StabilityLevel: metrics.STABLE, Buckets: metrics.ExponentialBuckets(0.001, 2, 15),
		Help: "Scheduling attempt latency in seconds (scheduling algorithm + binding)",
	}, []string{"result", "profile"})
	endToEndDuration  = latency("e2e_scheduling_duration_seconds", "E2e scheduling latency in seconds (scheduling algorithm + binding)")
	algorithmDuration = latency("scheduling_algorithm_duration_seconds", "Scheduling algorithm latency in seconds")
	bindingDuration   = latency("binding_duration_seconds", "Binding latency in seconds")
	podDuration       = metrics.NewHistogramVec(&metrics.HistogramOpts{
		Subsystem: "scheduler", Name: "pod_scheduling_sli_duration_seconds", StabilityLevel: metrics.BETA, Buckets: metrics.ExponentialBuckets(0.01, 2, 20),
		Help: "E2e latency for a pod being scheduled, from the time the pod enters the scheduling queue and might involve multiple scheduling attempts.",
	}, []string{"attempts"})
	pendingPods = metrics.NewGaugeVec(&metrics.GaugeOpts{
		Subsystem: "scheduler", Name: "pending_pods", StabilityLevel: metrics.STABLE,
		Help: "Number of pending pods, by the queue type. 'active' means number of pods in activeQ; 'backoff' means number of pods in backoffQ; 'unschedulable' means number of pods in unschedulablePods that the scheduler attempted to schedule and failed; 'gated' is the number of unschedulable pods that the scheduler never attempted to schedule because they are gated.",
	}, []string{"queue"})
	podAttempts = metrics.NewHistogram(&metrics.HistogramOpts{
		Subsystem: "scheduler", Name: "pod_scheduling_attempts", StabilityLevel: metrics.STABLE, Buckets: metrics.ExponentialBuckets(1, 2, 5), Help: "Attempts that it took to schedule a pod.",
	})
	incomingPods = metrics.NewCounterVec(&metrics.CounterOpts{
		Subsystem: "scheduler", Name: "queue_incoming_pods_total", StabilityLevel: metrics.STABLE, Help: "Pods that entered a scheduling queue, by the event that moved them.",
	}, []string{"queue", "event"})
	unschedulablePods = metrics.NewGaugeVec(&metrics.GaugeOpts{
		Subsystem: "scheduler", Name: "unschedulable_pods", StabilityLevel: metrics.ALPHA, Help: "Unschedulable pods, by the filter that rejected a node. VolumeBinding includes all volume filters.",
	}, []string{"plugin", "profile"})
	stepDuration = metrics.NewHistogramVec(&metrics.HistogramOpts{
		Subsystem: "scheduler", Name: "framework_extension_point_duration_seconds", StabilityLevel: metrics.STABLE, Buckets: metrics.ExponentialBuckets(0.0001, 2, 12),
		Help: "Duration of a step of scheduling. Filter includes scoring.",
	}, []string{"extension_point", "status", "profile"})
	preemptionAttempts = metrics.NewCounter(&metrics.CounterOpts{
		Subsystem: "scheduler", Name: "preemption_attempts_total", StabilityLevel: metrics.STABLE, Help: "Total preemption attempts in the cluster till now",
	})
	preemptionVictims = metrics.NewHistogram(&metrics.HistogramOpts{
		Subsystem: "scheduler", Name: "preemption_victims", StabilityLevel: metrics.STABLE, Buckets: metrics.ExponentialBuckets(1, 2, 7), Help: "Number of selected preemption victims",
	})
)

func latency(name, help string) *metrics.Histogram {
	return metrics.NewHistogram(&metrics.HistogramOpts{
		Subsystem: "scheduler", Name: name, Help: help, StabilityLevel: metrics.ALPHA, Buckets: metrics.ExponentialBuckets(0.001, 2, 15),
	})
}

var registerMetrics = sync.OnceFunc(func() {
	legacyregistry.MustRegister(scheduleAttempts, attemptDuration, endToEndDuration, algorithmDuration, bindingDuration, podDuration,
		podAttempts, incomingPods, unschedulablePods, stepDuration, pendingPods, preemptionAttempts, preemptionVictims)
})

// Values of the "result" metric label.
const (
	resultScheduled     = "scheduled"
	resultUnschedulable = "unschedulable"
	resultError         = "error"
)

// countAttempt records an attempt that began at the given time and has just ended.
func (s *Scheduler) countAttempt(pod *v1.Pod, result string, began time.Time) {
	scheduleAttempts.WithLabelValues(result, pod.Spec.SchedulerName).Inc()
	attemptDuration.WithLabelValues(result, pod.Spec.SchedulerName).Observe(s.config.Clock.Since(began).Seconds())
}

// attempt is one attempt to schedule a pod.
type attempt struct {
	began time.Time
	count int       // number of scheduling attempts for the pod, including this one
	first time.Time // start of the first attempt
}

// manyAttempts caps the "attempts" metric label: this count and all higher counts share one label value.
const manyAttempts = 15

// countScheduled records an attempt that has bound its pod.
func (s *Scheduler) countScheduled(pod *v1.Pod, a attempt) {
	s.countAttempt(pod, resultScheduled, a.began)
	endToEndDuration.Observe(s.config.Clock.Since(a.began).Seconds())
	podAttempts.Observe(float64(a.count))
	label := strconv.Itoa(a.count)
	if a.count >= manyAttempts {
		label = strconv.Itoa(manyAttempts) + "+"
	}
	podDuration.WithLabelValues(label).Observe(s.config.Clock.Since(a.first).Seconds())
}

// timed runs a step of scheduling, and records its duration under the name of kube-scheduler's extension point.
func (s *Scheduler) timed(pod *v1.Pod, point string, step func() error) error {
	began, status := s.config.Clock.Now(), "Success"
	err := step()
	if err != nil {
		status = "Error"
	}
	stepDuration.WithLabelValues(point, status, pod.Spec.SchedulerName).Observe(s.config.Clock.Since(began).Seconds())
	return err
}

var pluginNames = map[Filters]string{
	NodeUnschedulable: "NodeUnschedulable", TaintToleration: "TaintToleration", NodeAffinity: "NodeAffinity", NodePorts: "NodePorts",
	NodeResourcesFit: "NodeResourcesFit", VolumeBinding: "VolumeBinding", DynamicResources: "DynamicResources",
	PodTopologySpread: "PodTopologySpread", InterPodAffinity: "InterPodAffinity", NodeDeclaredFeatures: "NodeDeclaredFeatures",
}

// countPending updates the metrics of the queue.
func (s *Scheduler) countPending() {
	for queue, pods := range map[string]int{
		"active": len(s.queue.active.list), "backoff": len(s.queue.backoff.list) + len(s.queue.errorBackoff.list),
		"unschedulable": len(s.queue.unschedulable.list), "gated": len(s.gated),
	} {
		pendingPods.WithLabelValues(queue).Set(float64(pods))
	}
	q := s.queue
	names := map[*podHeap]string{&q.active: "active", &q.backoff: "backoff", &q.errorBackoff: "backoff", &q.unschedulable: "unschedulable"}
	for in, pods := range q.incoming {
		incomingPods.WithLabelValues(names[in.heap], in.event).Add(float64(pods))
	}
	clear(q.incoming)
	for filter, plugin := range pluginNames {
		for name := range s.config.Profiles.ByName {
			unschedulablePods.WithLabelValues(plugin, name).Set(float64(q.countRejected(name, filter)))
		}
	}
}

// countRejected returns the number of a profile's unschedulable pods for which the filter rejected a node.
func (q *Queue) countRejected(profile string, filter Filters) (count int) {
	for key, pods := range q.rejectedBy {
		if key.profile == profile && key.failed&filter != 0 && key.failed != AllFilters {
			count += pods
		}
	}
	return count
}
