package nodelifecycle

import (
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
)

// When most nodes fail at the same time, the cause is probably the network or the control plane, and their pods are
// still running. Evictions are therefore rate-limited per zone, with kube-controller-manager's defaults.
const (
	evictionInterval          = 10 * time.Second  // minimum interval between evicting two nodes (node-eviction-rate)
	secondaryEvictionInterval = 100 * time.Second // the interval in a large, unhealthy zone
	largeZoneSize             = 50
	unhealthyZonePercent      = 55 // a zone is unhealthy if this percentage of its nodes is not ready
	unhealthyZoneNodes        = 3  // and at least this many nodes are not ready

	// excludeDisruptionLabel excludes a node from the health of its zone.
	excludeDisruptionLabel = "node.kubernetes.io/exclude-disruption"
)

// health counts the ready and not-ready nodes of a zone or cluster.
type health struct{ ready, notReady int }

// intervalIn returns the minimum interval between node evictions in a zone, or paused if evictions are suspended.
func intervalIn(zone, cluster health) (interval time.Duration, paused bool) {
	size := zone.ready + zone.notReady
	switch {
	case cluster.ready == 0 && cluster.notReady > 0:
		return 0, true
	case zone.ready == 0: // the whole zone has failed, and others can take its pods
		return evictionInterval, false
	case zone.notReady >= unhealthyZoneNodes && 100*zone.notReady >= unhealthyZonePercent*size:
		return secondaryEvictionInterval, size <= largeZoneSize
	}
	return evictionInterval, false
}

// zones tracks the health of each zone from informer events and rate-limits evictions accordingly.
type zones struct {
	mu       sync.Mutex
	cluster  health
	byName   map[string]zone
	notReady map[string]bool // by the name of the node
}

type zone struct {
	health
	lastEviction time.Time
	lastNode     string // last node allowed to evict; may retry immediately if its taint update fails
}

func zoneOf(node *v1.Node) string {
	return node.Labels[v1.LabelTopologyRegion] + "/" + node.Labels[v1.LabelTopologyZone]
}

// observe updates the zone counts for a node change and returns the node's key.
func (z *zones) observe(old, current any) (keys []string) {
	z.mu.Lock()
	defer z.mu.Unlock()
	if node, ok := old.(*v1.Node); ok {
		keys = []string{node.Name}
		delete(z.notReady, node.Name)
		z.count(node, -1)
	}
	if node, ok := current.(*v1.Node); ok {
		keys = []string{node.Name}
		z.notReady[node.Name] = !isReady(node)
		z.count(node, 1)
	}
	return keys
}

func (z *zones) count(node *v1.Node, change int) {
	if _, excluded := node.Labels[excludeDisruptionLabel]; excluded {
		return
	}
	own := z.byName[zoneOf(node)]
	for _, h := range []*health{&z.cluster, &own.health} {
		if isReady(node) {
			h.ready += change
		} else {
			h.notReady += change
		}
	}
	z.byName[zoneOf(node)] = own
}

// mayEvict reports whether a not-ready node should have the NoExecute taint. While evictions are paused, existing
// taints are removed too, because the first nodes of an outage time out a few seconds before the rest.
func (z *zones) mayEvict(node *v1.Node, now time.Time) bool {
	z.mu.Lock()
	defer z.mu.Unlock()
	own := z.byName[zoneOf(node)]
	interval, paused := intervalIn(own.health, z.cluster)
	switch {
	case paused:
		return false
	case isEvicting(node):
		return true
	case !z.notReady[node.Name]: // not counted yet; observe will requeue it
		return false
	case own.lastNode != node.Name && now.Sub(own.lastEviction) < interval:
		return false
	}
	own.lastEviction, own.lastNode = now, node.Name
	z.byName[zoneOf(node)] = own
	return true
}
