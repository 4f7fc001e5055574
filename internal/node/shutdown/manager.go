package shutdown

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/kube/pods"
)

// Upstream's reasons and messages, which users and controllers look for.
const (
	// RejectedReason and RejectedMessage are set on a pod that is rejected during the shutdown.
	RejectedReason  = "NodeShutdown"
	RejectedMessage = "Pod was rejected as the node is shutting down."
)

// errShuttingDown is the message of the node's Ready condition during a shutdown.
var errShuttingDown = errors.New("node is shutting down")

// pollInterval is the interval between checks whether pods have terminated.
const pollInterval = 100 * time.Millisecond

// Config configures a Manager.
type Config struct {
	// ID distinguishes the node from others on its host.
	ID    string
	Steps []Step
	// Pods returns the node's pods with their newest status.
	Pods func() []*v1.Pod
	// Releasing reports whether a terminal pod still has volumes, which a CSI driver may have to unmount. It may be nil.
	Releasing func(types.UID) bool
	// Evict terminates a pod and marks it as failed.
	Evict func(pod *v1.Pod, grace time.Duration)
	// SetProblem reports why the node is not Ready; nil clears the problem.
	SetProblem func(error)
	// Withdraw takes the pods out of their Services, and CancelWithdrawal undoes that. Both may be nil.
	Withdraw         func(context.Context)
	CancelWithdrawal func()
	// AwaitStatus waits until the API server has the final status of a pod. May be nil.
	AwaitStatus func(context.Context, types.UID)
	Clock       clock.WithTicker
	Log         *slog.Logger
}

// Manager terminates the pods for a shutdown of the node.
type Manager struct {
	cfg Config

	mu     sync.Mutex
	active bool
}

// New returns a Manager.
func New(cfg Config) (*Manager, error) {
	if cfg.Pods == nil || cfg.Evict == nil || cfg.SetProblem == nil {
		return nil, errors.New("node shutdown: Pods, Evict and SetProblem are required")
	}
	if cfg.Clock == nil {
		cfg.Clock = clock.RealClock{}
	}
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	return &Manager{cfg: cfg}, nil
}

// Active reports whether a shutdown has begun. No pods are admitted during a shutdown.
func (m *Manager) Active() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.active
}

// Shutdown terminates all pods and returns when they have stopped or their grace period has expired. If steps are
// given, they override the configured shutdown steps. No pods are admitted until Resume is called.
func (m *Manager) Shutdown(ctx context.Context, steps ...Step) error {
	if len(steps) == 0 {
		steps = m.cfg.Steps
	}
	steps = m.withdraw(ctx, steps) // first, because a node that is not Ready loses all its endpoints
	m.setActive(true)
	m.cfg.Log.Info("Node is shutting down", "within", Total(steps))
	var all []*v1.Pod
	for _, group := range Plan(m.cfg.Pods(), steps) {
		for _, pod := range group.Pods {
			m.cfg.Log.Info("Terminating pod for node shutdown", pods.LogAttr(pod), "grace", group.GraceOf(pod))
			m.cfg.Evict(pod, group.GraceOf(pod))
		}
		if err := m.awaitEnd(ctx, group); err != nil {
			return err
		}
		all = append(all, group.Pods...)
	}
	if m.cfg.AwaitStatus != nil {
		for _, pod := range all {
			m.cfg.AwaitStatus(ctx, pod.UID)
		}
	}
	return ctx.Err()
}

// withdraw spends up to a quarter of the first step on Config.Withdraw, and returns the time that is left.
func (m *Manager) withdraw(ctx context.Context, steps []Step) []Step {
	if m.cfg.Withdraw == nil || len(steps) == 0 {
		return steps
	}
	steps = slices.SortedStableFunc(slices.Values(steps), func(a, b Step) int { return cmp.Compare(a.Priority, b.Priority) })
	ctx, cancel := context.WithTimeout(ctx, steps[0].Grace/4)
	defer cancel()

	began := m.cfg.Clock.Now()
	m.cfg.Withdraw(ctx)
	steps[0].Grace = max(0, steps[0].Grace-m.cfg.Clock.Since(began).Round(time.Second))
	return steps
}

// Resume admits pods again, after a shutdown that was canceled.
func (m *Manager) Resume() {
	m.setActive(false)
	if m.cfg.CancelWithdrawal != nil {
		m.cfg.CancelWithdrawal()
	}
}

func (m *Manager) setActive(active bool) {
	m.mu.Lock()
	changed := m.active != active
	m.active = active
	m.mu.Unlock()
	switch {
	case changed && active:
		m.cfg.SetProblem(errShuttingDown)
	case changed:
		m.cfg.SetProblem(nil)
	}
}

// awaitEnd returns when the group's pods have terminated or their grace period is over.
func (m *Manager) awaitEnd(ctx context.Context, group Group) error {
	deadline := m.cfg.Clock.Now().Add(group.Grace)
	for m.running(group.Pods) && m.cfg.Clock.Now().Before(deadline) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-m.cfg.Clock.After(pollInterval):
		}
	}
	return nil
}

func (m *Manager) running(group []*v1.Pod) bool {
	return slices.ContainsFunc(m.cfg.Pods(), func(now *v1.Pod) bool {
		busy := !pods.IsTerminal(now) || m.cfg.Releasing != nil && m.cfg.Releasing(now.UID)
		return busy && slices.ContainsFunc(group, func(p *v1.Pod) bool { return p.UID == now.UID })
	})
}
