package evict

import (
	"context"
	"fmt"
)

// Problem returns an error that describes the node's resource pressure and how to relieve it, or nil if there is none.
// It reads the signals itself, so it is accurate before Run has started, and may be called concurrently with Run.
func (m *Manager) Problem(ctx context.Context) error {
	if node, err := m.cfg.Node(ctx); err == nil { // an error is ignored here because Run logs it
		if err := Shortage(m.cfg.Thresholds, m.signals(node)); err != nil {
			return fmt.Errorf("it is under %w, so it evicts pods and may reject new ones. Free some, or lower the threshold with --eviction-hard or in kubelet.yaml", err)
		}
	}
	if m.pressure.Load() {
		return fmt.Errorf("it was recently low on disk space, memory or process IDs, and may reject new pods for up to %s more (evictionPressureTransitionPeriod)", m.cfg.Transition)
	}
	return nil
}
