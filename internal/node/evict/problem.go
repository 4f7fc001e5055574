package evict

import (
	"context"
	"fmt"
	"maps"
	"strings"

	v1 "k8s.io/api/core/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
)

// Problem returns an error that describes the node's resource pressure and how to relieve it, or nil if there is none.
// It reads the signals itself, so it is accurate before Run has started, and may be called concurrently with Run.
func (m *Manager) Problem(ctx context.Context) error {
	if node, err := m.cfg.Node(ctx); err == nil { // an error is ignored here because Run logs it
		if err := Shortage(m.thresholds(), m.signals(node)); err != nil {
			advice := "Free some, or lower the threshold with --eviction-hard or in kubelet.yaml"
			if kept := m.kept(); kept != "" && m.isShortOfDisk(node) {
				advice += "." + kept
			}
			return fmt.Errorf("it is under %w, so it evicts pods and may reject new ones. %s", err, advice)
		}
	}
	if m.pressure.Load() {
		return fmt.Errorf("it was recently low on disk space, memory or process IDs, and may reject new pods for up to %s more (evictionPressureTransitionPeriod)", m.cfg.Transition)
	}
	return nil
}

func (m *Manager) isShortOfDisk(node *statsapi.NodeStats) bool {
	signals := SignalsOf(node)
	maps.DeleteFunc(signals, func(s Signal, _ Observation) bool { return signalCondition[s] != v1.NodeDiskPressure })
	return Shortage(m.thresholds(), signals) != nil
}

// kept returns a sentence, after a space, that lists what the user can delete, or "".
func (m *Manager) kept() string {
	if m.cfg.Kept == nil {
		return ""
	}
	if kept := m.cfg.Kept(); len(kept) > 0 {
		return " proa keeps these until you delete them: " + strings.Join(kept, "; ")
	}
	return ""
}
