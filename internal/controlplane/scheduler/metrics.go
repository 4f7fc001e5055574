package scheduler

import (
	"strconv"
	"sync"
	"time"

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
		pendingPods, preemptionAttempts, preemptionVictims)
})

// Values of the "result" metric label.
const (
	resultScheduled     = "scheduled"
	resultUnschedulable = "unschedulable"
	resultError         = "error"
)

// countAttempt records an attempt that began at the given time and has just ended.
func (s *Scheduler) countAttempt(result string, began time.Time) {
	scheduleAttempts.WithLabelValues(result, Name).Inc()
	attemptDuration.WithLabelValues(result, Name).Observe(s.config.Clock.Since(began).Seconds())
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
func (s *Scheduler) countScheduled(a attempt) {
	s.countAttempt(resultScheduled, a.began)
	endToEndDuration.Observe(s.config.Clock.Since(a.began).Seconds())
	label := strconv.Itoa(a.count)
	if a.count >= manyAttempts {
		label = strconv.Itoa(manyAttempts) + "+"
	}
	podDuration.WithLabelValues(label).Observe(s.config.Clock.Since(a.first).Seconds())
}

// countPending updates the pending_pods gauge for each sub-queue.
func (s *Scheduler) countPending() {
	for queue, pods := range map[string]int{
		"active": len(s.queue.active.list), "backoff": len(s.queue.backoff.list) + len(s.queue.errorBackoff.list),
		"unschedulable": len(s.queue.unschedulable.list), "gated": len(s.gated),
	} {
		pendingPods.WithLabelValues(queue).Set(float64(pods))
	}
}
