package evict

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/proa-project/proa/internal/kube/pods"
)

const (
	// interval is the period for reading the eviction signals and the usage of pods with local-storage limits.
	interval = 10 * time.Second
	// stopSlack is how long to wait for an evicted pod to stop, beyond its grace period, before evicting another pod.
	stopSlack = 30 * time.Second
	// defaultTransition is upstream's default of evictionPressureTransitionPeriod.
	defaultTransition = 5 * time.Minute
)

// Config configures a Manager.
type Config struct {
	// Node returns node-level stats only, and is cheap to call. Summary also includes per-pod stats.
	Node    func(context.Context) (*statsapi.NodeStats, error)
	Summary func(context.Context) (*statsapi.Summary, error)
	// PodsMemory returns the combined memory limit of all pods and how much of it is available. It returns false if
	// there is no limit. It may be nil.
	PodsMemory func() (Observation, bool)
	// Pods returns the pods of the node.
	Pods func() []*v1.Pod
	// Releasing reports whether a terminal pod still has volumes or a cgroup. It may be nil.
	Releasing func(types.UID) bool
	// Evict terminates a pod and marks it as failed.
	Evict func(*v1.Pod, Eviction)
	// Reclaim removes unused images and dead containers. May be nil.
	Reclaim func(context.Context) error
	// Kept describes the large files that proa keeps on the disk, and that only the user may delete. May be nil.
	Kept func() []string
	// Pressure is called with the node's conditions whenever they change.
	Pressure func(map[v1.NodeConditionType]bool)
	// Event records an event on the node ("EvictionThresholdMet"). May be nil.
	Event func(reason, message string)

	// ImageDiskThresholds also apply while HasImageDisk reports that images are on a dedicated file system. An external
	// runtime reports where its images are only after the node has started. Both may be nil.
	ImageDiskThresholds []Threshold
	HasImageDisk        func() bool

	// Thresholds are the eviction thresholds. If nil, the defaults apply.
	Thresholds   []Threshold
	Transition   time.Duration
	MaxSoftGrace time.Duration
	Log          *slog.Logger
}

// Manager monitors the node's resources and evicts pods. Its fields belong to the goroutine that calls Run, except for
// m.cfg and m.pressure, which any goroutine may read.
type Manager struct {
	cfg      Config
	memory   Memory
	reported map[v1.NodeConditionType]bool
	pressure atomic.Bool             // whether any pressure condition is set
	evicted  map[types.UID]time.Time // evicted pods still stopping; each blocks further evictions until its deadline
}

// New returns a Manager.
func New(cfg Config) (*Manager, error) {
	if cfg.Node == nil || cfg.Summary == nil || cfg.Pods == nil || cfg.Evict == nil || cfg.Pressure == nil {
		return nil, errors.New("eviction: Node, Summary, Pods, Evict and Pressure are needed")
	}
	if cfg.Thresholds == nil {
		cfg.Thresholds = DefaultThresholds(false)
	}
	cfg.Transition = cmp.Or(cfg.Transition, defaultTransition)
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	cfg.Thresholds = withAllocatable(cfg.Thresholds)
	return &Manager{cfg: cfg, evicted: map[types.UID]time.Time{}}, nil
}

// Run monitors the node until ctx is canceled.
func (m *Manager) Run(ctx context.Context) error {
	wait.NonSlidingUntilWithContext(ctx, func(ctx context.Context) {
		if err := m.reconcile(ctx, time.Now()); err != nil && ctx.Err() == nil {
			m.cfg.Log.Warn("Failed to observe node resources", "err", err)
		}
	}, interval)
	return ctx.Err()
}

// reconcile runs one round of eviction. It calls Decide up to three times, because Decide may first ask for unused images to be
// removed and for pod usage to be measured.
func (m *Manager) reconcile(ctx context.Context, now time.Time) error {
	// Check for evicted pods that are still stopping before reading the node stats. In the opposite order, a pod could
	// finish in between, and the stats would miss the resources that it freed.
	waiting := m.awaitsEvicted(now)
	node, err := m.cfg.Node(ctx)
	if err != nil {
		return err
	}
	in := Input{
		Now: now, Memory: m.memory, Thresholds: m.thresholds(), Signals: m.signals(node),
		Transition: m.cfg.Transition, MaxSoftGrace: m.cfg.MaxSoftGrace,
	}
	var unmeasured error // the node's conditions and the removal of garbage do not depend on the pods' usage
	if slices.ContainsFunc(m.candidates(), hasDiskLimits) {
		unmeasured = m.measure(ctx, &in)
	}
	announced := false
	for range 3 {
		out := Decide(in)
		m.memory = out.Memory
		m.reportConditions(out)
		if waiting {
			return unmeasured
		}
		if out.Resource != "" && !announced {
			announced = true
			m.event("EvictionThresholdMet", "Attempting to reclaim "+string(out.Resource))
		}
		switch {
		case out.Reclaim:
			if m.cfg.Reclaim != nil {
				if err := m.cfg.Reclaim(ctx); err != nil {
					m.cfg.Log.Warn("Failed to reclaim a resource", "resource", out.Resource, "err", err)
				}
			}
			if node, err = m.cfg.Node(ctx); err != nil {
				return err
			}
			in.Reclaimed, in.Signals, in.Memory = true, m.signals(node), out.Memory
		case out.Measure:
			if err := m.measure(ctx, &in); err != nil {
				return err
			}
			in.Memory, unmeasured = out.Memory, nil
		default:
			if kept := m.kept(); kept != "" && out.Resource == v1.ResourceEphemeralStorage {
				m.event("FreeDiskSpaceFailed", "Removing garbage did not free enough disk space."+kept)
			}
			m.evict(out, now)
			return unmeasured
		}
	}
	return nil
}

// thresholds returns the thresholds in effect. The conditional ones come last, because Memory identifies each by its index.
func (m *Manager) thresholds() []Threshold {
	if len(m.cfg.ImageDiskThresholds) == 0 || m.cfg.HasImageDisk == nil || !m.cfg.HasImageDisk() {
		return m.cfg.Thresholds
	}
	return slices.Concat(m.cfg.Thresholds, m.cfg.ImageDiskThresholds)
}

func (m *Manager) signals(node *statsapi.NodeStats) map[Signal]Observation {
	signals := SignalsOf(node)
	if m.cfg.PodsMemory != nil {
		if o, limited := m.cfg.PodsMemory(); limited {
			signals[AllocatableMemoryAvailable] = o
		}
	}
	return signals
}

// candidates returns the pods that can be evicted: they have neither terminated nor been evicted already.
func (m *Manager) candidates() []*v1.Pod {
	return slices.DeleteFunc(slices.Clone(m.cfg.Pods()), func(p *v1.Pod) bool { return pods.IsTerminal(p) || !m.evicted[p.UID].IsZero() })
}

// awaitsEvicted reports whether an evicted pod is still stopping, or its volumes are being removed. The signals do not yet
// reflect the resources that the pod will free, so another eviction could be unnecessary.
func (m *Manager) awaitsEvicted(now time.Time) (waiting bool) {
	all := m.cfg.Pods()
	for uid, until := range m.evicted {
		stopping := slices.ContainsFunc(all, func(p *v1.Pod) bool { return p.UID == uid && !pods.IsTerminal(p) })
		if !stopping && (m.cfg.Releasing == nil || !m.cfg.Releasing(uid)) {
			delete(m.evicted, uid)
		} else if now.Before(until) {
			waiting = true
		}
	}
	return waiting
}

func (m *Manager) measure(ctx context.Context, in *Input) error {
	summary, err := m.cfg.Summary(ctx)
	if err != nil {
		return err
	}
	in.Pods, in.Measured = PodsOf(m.candidates(), summary), true
	return nil
}

func (m *Manager) reportConditions(out Output) {
	if m.reported != nil && len(m.reported) == len(out.Conditions) {
		same := true
		for condition := range out.Conditions {
			same = same && m.reported[condition]
		}
		if same {
			return
		}
	}
	m.reported = out.Conditions
	m.pressure.Store(len(out.Conditions) > 0)
	m.cfg.Pressure(out.Conditions)
}

func (m *Manager) evict(out Output, now time.Time) {
	if out.Resource != "" && len(out.Evict) == 0 {
		m.cfg.Log.Warn("Node is under resource pressure but has no pod to evict", "resource", out.Resource)
	}
	for _, eviction := range out.Evict {
		for _, pod := range m.cfg.Pods() {
			if pod.UID == eviction.UID {
				m.cfg.Log.Info("Pod evicted", pods.LogAttr(pod), "message", eviction.Message)
				m.cfg.Evict(pod, eviction)
				m.evicted[pod.UID] = now.Add(eviction.Grace + stopSlack)
			}
		}
	}
}

func (m *Manager) event(reason, message string) {
	if m.cfg.Event != nil {
		m.cfg.Event(reason, message)
	}
}
