package nodelifecycle

import (
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/clock"
)

// heartbeats has the times at which nodes reported, by this machine's clock. The times in leases and conditions are of the
// nodes' own clocks, which may be wrong: here they only tell one report from the next.
type heartbeats struct {
	clock clock.PassiveClock

	mu   sync.Mutex
	last map[string]heartbeat // by node
}

type heartbeat struct {
	renewed, updated time.Time // the lease and the status, by the node's clock
	heard            time.Time
}

// observeLease notes the renewal of a node's lease. current is nil for a deleted one.
func (h *heartbeats) observeLease(_, current any) []string {
	if lease, ok := current.(*coordinationv1.Lease); ok && lease.Namespace == v1.NamespaceNodeLease && lease.Spec.RenewTime != nil {
		h.note(lease.Name, func(b *heartbeat) *time.Time { return &b.renewed }, lease.Spec.RenewTime.Time)
	}
	return nil // nodes are reconciled when their time is up
}

// lastHeard returns when the node last renewed its lease or updated its status. Silence before the first call does not count.
func (h *heartbeats) lastHeard(node *v1.Node) time.Time {
	return h.note(node.Name, func(b *heartbeat) *time.Time { return &b.updated }, lastUpdate(node))
}

// note returns when the node was last heard of, which is now if it reports another time than before.
func (h *heartbeats) note(node string, field func(*heartbeat) *time.Time, reported time.Time) time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	b, known := h.last[node]
	if previous := field(&b); !known || !previous.Equal(reported) {
		*previous, b.heard = reported, h.clock.Now()
		h.last[node] = b
	}
	return b.heard
}

func (h *heartbeats) forget(node string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.last, node)
}

// lastUpdate returns when the node updated its status, by its own clock.
func lastUpdate(node *v1.Node) time.Time {
	at := node.CreationTimestamp.Time
	for _, c := range node.Status.Conditions {
		if c.LastHeartbeatTime.After(at) {
			at = c.LastHeartbeatTime.Time
		}
	}
	return at
}
