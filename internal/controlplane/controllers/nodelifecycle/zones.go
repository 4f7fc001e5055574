package nodelifecycle

import (
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
)

// When most nodes fail together, the fault is more likely in the network or the server, and their pods still run. Evictions
// are therefore limited for each zone, with the defaults of kube-controller-manager.
const (
	evictionInterval          = 10 * time.Second  // between two nodes (node-eviction-rate)
	secondaryEvictionInterval = 100 * time.Second // in a large zone that is unhealthy
	largeZoneSize             = 50
	unhealthyZonePercent      = 55 // of nodes that are not ready
	unhealthyZoneNodes        = 3  // and at least so many

	// excludeDisruptionLabel marks nodes that say nothing about the health of their zone.
	excludeDisruptionLabel = "node.kubernetes.io/exclude-disruption"
)

// health counts nodes.
type health struct{ ready, notReady int }

// intervalIn returns the time between the evictions from two nodes of a zone. paused is true if there are to be none.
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

// zones has the health of all zones, as the informer shows it, and limits evictions by it.
type zones struct {
	mu       sync.Mutex
	cluster  health
	byName   map[string]zone
	notReady map[string]bool // by the name of the node
}

type zone struct {
	health
	lastEviction time.Time
	lastNode     string // it keeps its turn if the write of its taint fails
}

func zoneOf(node *v1.Node) string {
	return node.Labels[v1.LabelTopologyRegion] + "/" + node.Labels[v1.LabelTopologyZone]
}

// observe counts the change of a node, and returns its key.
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

// mayEvict reports whether a node that is not ready gets or keeps the taint that evicts its pods. A pause takes it away
// again, because the first nodes of an outage fall silent some seconds before the others.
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
	case !z.notReady[node.Name]: // it is not counted yet; observe will queue it again
		return false
	case own.lastNode != node.Name && now.Sub(own.lastEviction) < interval:
		return false
	}
	own.lastEviction, own.lastNode = now, node.Name
	z.byName[zoneOf(node)] = own
	return true
}
