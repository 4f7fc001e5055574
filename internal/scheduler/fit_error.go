package scheduler

import (
	"fmt"
	"sort"
	"strings"
)

// FitError says why a pod fits on no node.
type FitError struct {
	placement *placement
	rejected  []rejectedNode // in the order of Cluster.existingNodes
	// AllNodes is set instead of rejected when one reason holds for all nodes.
	AllNodes      string
	failedFilters Filters // in addition to those of rejected
	// Preemption is the outcome of the attempt to preempt other pods.
	Preemption string
}

// FailedFilters returns the filters that rejected a node. The pod is worth another attempt once something changes that
// one of them looks at.
func (e *FitError) FailedFilters() (all Filters) {
	if all = e.failedFilters; len(e.rejected) == 0 && all == 0 {
		return AllFilters
	}
	for _, n := range e.rejected {
		for _, r := range n.reasons {
			all |= r.Filter
		}
	}
	return all
}

// Error returns the message of the pod's condition and event, in the wording of kube-scheduler.
func (e *FitError) Error() string {
	nodes := len(e.placement.cluster.existingNodes())
	if nodes == 0 {
		return "no nodes available to schedule pods"
	}
	var message string
	if e.AllNodes != "" {
		message = fmt.Sprintf("0/%d nodes are available: %s.", nodes, e.AllNodes)
	} else {
		message = availableMessage(nodes, e.counts())
	}
	if e.Preemption != "" {
		message += " preemption: " + e.Preemption
	}
	return message
}

func (e *FitError) counts() map[string]int {
	counts := map[string]int{}
	for _, n := range e.rejected {
		for _, r := range n.reasons {
			counts[r.Text]++
		}
	}
	return counts
}

func availableMessage(nodes int, reasons map[string]int) string {
	counted := make([]string, 0, len(reasons))
	for text, n := range reasons {
		counted = append(counted, fmt.Sprintf("%d %s", n, text))
	}
	sort.Strings(counted)
	return fmt.Sprintf("0/%d nodes are available: %s.", nodes, strings.Join(counted, ", "))
}

func allResolvable(reasons []Reason) bool {
	for _, r := range reasons {
		if !r.Resolvable {
			return false
		}
	}
	return true
}
