package scheduler

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
)

// node is a node with its pods and the resources that they request.
type node struct {
	name             string
	index            int // unique within a Cluster; reused after the node is removed
	position         int // index in Cluster.existingNodes
	requested        quantities
	nonZeroRequested quantities // CPU and memory for scoring, with defaults for containers without requests
	allocatable      quantities
	maxPods          int64
	scored           resourceScore
	pods             []*podInfo
	nominees         []*podInfo       // pods for which the node is nominated
	object           *v1.Node         // nil if pods refer to the node but the Node object does not exist
	images           map[string]int64 // image sizes in bytes, by image name
}

// assignedPod is a pod with its node.
type assignedPod struct {
	*podInfo
	node *node
}

func (n *node) addPod(p *podInfo) {
	n.pods = append(n.pods, p)
	n.requested.add(p.requests)
	n.nonZeroRequested.add(p.nonZeroRequests)
	n.scored.valid = false
}

func (n *node) removePod(p *podInfo) {
	i := slices.Index(n.pods, p)
	last := len(n.pods) - 1
	n.pods[i], n.pods[last] = n.pods[last], nil
	n.pods = n.pods[:last]
	n.scored.valid = false
	if n.requested.subtract(p.requests) && n.nonZeroRequested.subtract(p.nonZeroRequests) {
		return
	}
	n.requested, n.nonZeroRequested = quantities{}, quantities{}
	for _, other := range n.pods {
		n.requested.add(other.requests)
		n.nonZeroRequested.add(other.nonZeroRequests)
	}
}

// copyFrom makes n a copy of another node. Adding or removing pods on the copy does not affect the original.
func (n *node) copyFrom(other *node) {
	pods := append(n.pods[:0], other.pods...)
	*n = *other
	n.pods, n.requested, n.nonZeroRequested = pods, other.requested.clone(), other.nonZeroRequested.clone()
}

// hasLabels reports whether a node has labels with all these keys.
func (n *node) hasLabels(keys []string) bool {
	for _, key := range keys {
		if _, ok := n.object.Labels[key]; !ok {
			return false
		}
	}
	return true
}

func imagesOf(object *v1.Node) map[string]int64 {
	images := map[string]int64{}
	for _, image := range object.Status.Images {
		for _, name := range image.Names {
			images[normalizedImageName(name)] = image.SizeBytes
		}
	}
	return images
}

// normalizedImageName adds the default tag to an image name without one.
func normalizedImageName(name string) string {
	if strings.LastIndex(name, ":") <= strings.LastIndex(name, "/") {
		name += ":latest"
	}
	return name
}

func compareNames(a, b *node) int { return strings.Compare(a.name, b.name) }

func compareIndexes(a, b *node) int { return a.index - b.index }
