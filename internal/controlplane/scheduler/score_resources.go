package scheduler

import (
	"math"

	"github.com/proa-project/proa/internal/kube/saturate"
)

// scoredRequests are the requests of a pod that scores depend on.
type scoredRequests struct{ cpu, memory, nonZeroCPU, nonZeroMemory int64 }

// resourceScore caches a node's last scoreResources result. The cache is effective because pods in a burst have the
// same requests, and each placement changes only one node.
type resourceScore struct {
	valid    bool // false after a change of the node or of its pods
	requests scoredRequests
	score    int64
}

// scoreResources sums the leastAllocated and balancedAllocation scores, so its maximum is twice maxScore.
func scoreResources(p *placement, nodes []*node, scores []int64) bool {
	want := scoredRequests{p.pod.requests.cpu, p.pod.requests.memory, p.pod.nonZeroRequests.cpu, p.pod.nonZeroRequests.memory}
	for i, n := range nodes {
		if !n.scored.valid || n.scored.requests != want {
			n.scored = resourceScore{true, want, leastAllocated(n, want) + balancedAllocation(n, want)}
		}
		scores[i] = n.scored.score
	}
	return true
}

// leastAllocated returns the average percentage of CPU and memory that would remain unrequested after adding the pod.
func leastAllocated(n *node, want scoredRequests) int64 {
	cpu, hasCPU := unrequested(n.allocatable.cpu, saturate.Add(n.nonZeroRequested.cpu, want.nonZeroCPU))
	memory, hasMemory := unrequested(n.allocatable.memory, saturate.Add(n.nonZeroRequested.memory, want.nonZeroMemory))
	return (cpu + memory) / max(1, hasCPU+hasMemory)
}

// unrequested returns the percentage of a resource that is not requested. The second result is 1 if the node has the
// resource, and 0 otherwise.
func unrequested(allocatable, requested int64) (percent, counts int64) {
	if allocatable == 0 {
		return 0, 0
	}
	return saturate.MulDiv(max(0, allocatable-requested), maxScore, allocatable), 1
}

// balancedAllocation scores a node by how much the pod improves the balance between its requested CPU
// and memory fractions.
func balancedAllocation(n *node, want scoredRequests) int64 {
	with, without := balance(n, want.cpu, want.memory), balance(n, 0, 0)
	return maxScore/2 + (maxScore/2+with-without)/2
}

// balance scores how close the requested fractions of CPU and memory are. It is maxScore if they are equal.
func balance(n *node, moreCPU, moreMemory int64) int64 {
	if n.allocatable.cpu <= 0 || n.allocatable.memory <= 0 {
		return maxScore
	}
	cpu := min(1, float64(saturate.Add(n.requested.cpu, moreCPU))/float64(n.allocatable.cpu))
	memory := min(1, float64(saturate.Add(n.requested.memory, moreMemory))/float64(n.allocatable.memory))
	return int64((1 - math.Abs(cpu-memory)/2) * maxScore)
}
