package scheduler

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"
	corev1 "k8s.io/component-helpers/scheduling/corev1"
)

// Preemption names a node and the pods to delete there so that the incoming pod fits.
type Preemption struct {
	Node       string
	Victims    []*v1.Pod // sorted by importance, highest first
	violations int       // number of PodDisruptionBudgets that are violated
}

// Nomination says what happens to the pod's status.nominatedNodeName.
type Nomination int

// The possible values of Nomination.
const (
	KeepNomination  Nomination = iota // unchanged
	ClearNomination                   // no preemption is possible: the field is cleared
	SetNomination                     // the node of the preemption
)

// These constants limit how many candidate nodes a preemption examines.
const (
	minCandidates        = 100
	minCandidatesPercent = 10
)

// Preempt looks for a node on which the pod fits once pods of lower priority are deleted, and chooses the node
// with the least harm. It records the outcome in e.Preemption. offset may be any number; it rotates the node at
// which the search starts.
func (e *FitError) Preempt(budgets []*policyv1.PodDisruptionBudget, offset int) (*Preemption, Nomination) {
	p := e.placement
	if never := p.pod.Spec.PreemptionPolicy; never != nil && *never == v1.PreemptNever {
		e.Preemption = "not eligible due to preemptionPolicy=Never."
		return nil, KeepNomination
	}
	if e.preemptionInProgress() {
		e.Preemption = "not eligible due to a terminating pod on the nominated node."
		return nil, KeepNomination
	}
	candidates, reasons := e.candidates(budgets, offset)
	if len(candidates) == 0 {
		e.Preemption = availableMessage(len(p.cluster.existingNodes()), reasons)
		return nil, ClearNomination
	}
	best := leastHarm(candidates)
	e.Preemption = fmt.Sprintf("found a potential placement for pod on node %s, preempting %d victims", best.Node, len(best.Victims))
	return best, SetNomination
}

// preemptionInProgress reports whether pods that were preempted for this one are still terminating.
func (e *FitError) preemptionInProgress() bool {
	nominated, ok := e.placement.cluster.nominated[e.placement.pod.UID]
	if !ok || slices.ContainsFunc(e.rejected, func(r rejectedNode) bool { return r.node == nominated.node && !allResolvable(r.reasons) }) {
		return false
	}
	return nominated.awaitsVictims()
}

// candidates returns a preemption for each node where one is possible, and counts the reasons of the others.
func (e *FitError) candidates(budgets []*policyv1.PodDisruptionBudget, offset int) (found []*Preemption, reasons map[string]int) {
	nodes, reasons := e.resolvableNodes(), map[string]int{}
	if rest := len(e.placement.cluster.existingNodes()) - len(nodes); rest > 0 {
		reasons["Preemption is not helpful for scheduling"] = rest
	}
	most := min(len(nodes), max(minCandidates, len(nodes)*minCandidatesPercent/100))
	harmless := false
	for i := range nodes {
		p, rejection := e.placement.selectVictims(nodes[(i+offset)%len(nodes)], budgets)
		for _, r := range rejection {
			reasons[r.Text]++
		}
		if p != nil {
			found, harmless = append(found, p), harmless || p.violations == 0
		}
		if harmless && len(found) >= most {
			break
		}
	}
	return found, reasons
}

// resolvableNodes returns the nodes that were rejected only for reasons that preemption can resolve.
func (e *FitError) resolvableNodes() (nodes []*node) {
	for _, r := range e.rejected {
		if allResolvable(r.reasons) {
			nodes = append(nodes, r.node)
		}
	}
	return nodes
}

var reasonNoVictims = []Reason{{"No preemption victims found for incoming pod", false, NodeResourcesFit}}

// selectVictims finds the smallest set of pods to delete from a node. It removes all pods of lower priority, then
// reprieves as many as still fit, the most important first. Pods whose deletion violates a PodDisruptionBudget are
// reprieved before the others.
func (p *placement) selectVictims(n *node, budgets []*policyv1.PodDisruptionBudget) (*Preemption, []Reason) {
	var lower []*podInfo
	for _, other := range n.pods {
		if other.priority < p.pod.priority {
			lower = append(lower, other)
		}
	}
	if len(lower) == 0 {
		return nil, reasonNoVictims
	}
	s := p.simulate(n)
	for _, other := range lower {
		s.remove(other)
	}
	if reasons := s.filter(&s.node); len(reasons) > 0 {
		return nil, reasons
	}
	slices.SortFunc(lower, compareImportance)
	violating, harmless := splitByBudget(lower, budgets)
	victims := s.reprieve(violating)
	out := &Preemption{Node: n.name, violations: len(victims)}
	victims = append(victims, s.reprieve(harmless)...)
	if len(victims) == 0 {
		return nil, reasonNoVictims
	}
	slices.SortFunc(victims, compareImportance)
	for _, victim := range victims {
		out.Victims = append(out.Victims, victim.Pod)
	}
	return out, nil
}

// reprieve adds the pods again that fit together with the incoming pod, and returns the others.
func (s *simulation) reprieve(pods []*podInfo) (victims []*podInfo) {
	for _, p := range pods {
		s.add(p)
		if len(s.filter(&s.node)) > 0 {
			s.remove(p)
			victims = append(victims, p)
		}
	}
	return victims
}

// compareImportance sorts pods by importance, highest first: by priority, then by start time.
func compareImportance(a, b *podInfo) int {
	if a.priority != b.priority {
		return cmp.Compare(b.priority, a.priority)
	}
	return startTimeOf(a.Pod).Compare(startTimeOf(b.Pod))
}

// startTimeOf returns the pod's start time. A pod that has not started counts as the youngest.
func startTimeOf(pod *v1.Pod) time.Time {
	if pod.Status.StartTime != nil {
		return pod.Status.StartTime.Time
	}
	return time.Unix(math.MaxInt32, 0)
}

// splitByBudget separates the pods whose deletion violates a PodDisruptionBudget if all of pods are deleted.
func splitByBudget(pods []*podInfo, budgets []*policyv1.PodDisruptionBudget) (breaking, harmless []*podInfo) {
	left := make([]int32, len(budgets))
	for i, b := range budgets {
		left[i] = b.Status.DisruptionsAllowed
	}
	for _, p := range pods {
		breaks := false
		for i, b := range budgets {
			if coveredBy(b, p.Pod) {
				left[i]--
				breaks = breaks || left[i] < 0
			}
		}
		if breaks {
			breaking = append(breaking, p)
		} else {
			harmless = append(harmless, p)
		}
	}
	return breaking, harmless
}

// coveredBy reports whether a budget applies to a pod and does not count its disruption yet.
func coveredBy(b *policyv1.PodDisruptionBudget, pod *v1.Pod) bool {
	if b.Namespace != pod.Namespace || len(pod.Labels) == 0 {
		return false
	}
	if _, counted := b.Status.DisruptedPods[pod.Name]; counted {
		return false
	}
	return selectorOf(b.Spec.Selector).Matches(labels.Set(pod.Labels))
}

// leastHarm returns the preemption with the fewest budget violations; among equals the one with the lowest top
// priority, then the lowest sum of priorities, then the fewest victims, then the latest start time.
func leastHarm(candidates []*Preemption) *Preemption {
	return slices.MinFunc(candidates, func(a, b *Preemption) int {
		for _, cost := range []func(*Preemption) int64{
			func(p *Preemption) int64 { return int64(p.violations) },
			func(p *Preemption) int64 { return int64(corev1.PodPriority(p.Victims[0])) },
			sumOfPriorities,
			func(p *Preemption) int64 { return int64(len(p.Victims)) },
			func(p *Preemption) int64 { return -earliestTopStart(p).UnixNano() },
		} {
			if c := cmp.Compare(cost(a), cost(b)); c != 0 {
				return c
			}
		}
		return 0
	})
}

// sumOfPriorities shifts all priorities above zero, so that two pods of negative priority don't cost less than
// one.
func sumOfPriorities(p *Preemption) (sum int64) {
	for _, v := range p.Victims {
		sum += int64(corev1.PodPriority(v)) + math.MaxInt32 + 1
	}
	return sum
}

func earliestTopStart(p *Preemption) time.Time {
	oldest := startTimeOf(p.Victims[0])
	for _, v := range p.Victims {
		if s := startTimeOf(v); corev1.PodPriority(v) == corev1.PodPriority(p.Victims[0]) && s.Before(oldest) {
			oldest = s
		}
	}
	return oldest
}
