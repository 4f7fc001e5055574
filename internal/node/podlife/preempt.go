package podlife

import (
	"cmp"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/kube/saturate"
)

// systemCritical is the priority of system-cluster-critical, the lowest system priority class.
const systemCritical = 2_000_000_000

// IsCritical reports whether the node must keep the pod running at the expense of others. This holds
// for static pods, which no controller starts elsewhere, and for the system's priority classes.
func IsCritical(pod *v1.Pod) bool {
	return IsStatic(pod) || pod.Spec.Priority != nil && *pod.Spec.Priority >= systemCritical
}

// Victims returns the pods that the node must preempt in order to admit pod. It returns nil if pod is not critical
// or if preemption does not help. As in the kubelet, a pod of a higher QoS class is chosen only if preempting all
// pods of the lower classes would not free enough.
func Victims(node *v1.Node, admitted []Reservation, pod *v1.Pod) []*v1.Pod {
	if !IsCritical(pod) || cmp.Or(fitsOS(node, nil, pod), fitsAffinity(node, nil, pod), fitsPorts(node, admitted, pod), fitsTaints(node, nil, pod)) != nil {
		return nil
	}
	byClass := map[v1.PodQOSClass][]Reservation{}
	for _, r := range admitted {
		own, other := pod.Spec.Priority, r.Pod.Spec.Priority
		if !IsCritical(r.Pod) || own != nil && other != nil && *own > *other {
			class := pods.QOSClass(r.Pod)
			byClass[class] = append(byClass[class], r)
		}
	}
	missing := shortageOf(node, admitted, pod)
	chosen := missing.without(byClass[v1.PodQOSBurstable]...).without(byClass[v1.PodQOSBestEffort]...).choose(byClass[v1.PodQOSGuaranteed])
	chosen = append(chosen, missing.without(chosen...).without(byClass[v1.PodQOSBestEffort]...).choose(byClass[v1.PodQOSBurstable])...)
	chosen = append(chosen, missing.without(chosen...).choose(byClass[v1.PodQOSBestEffort])...)
	if len(missing.without(chosen...)) > 0 {
		return nil
	}
	var victims []*v1.Pod
	for _, r := range chosen {
		victims = append(victims, r.Pod)
	}
	return victims
}

// shortage is how much of each resource is missing. All amounts are positive.
type shortage map[v1.ResourceName]int64

func shortageOf(node *v1.Node, admitted []Reservation, pod *v1.Pod) shortage {
	s := shortage{}
	for _, d := range demands(node, admitted, pod) {
		if missing := d.missing(); missing > 0 {
			s[d.name] = missing
		}
	}
	return s
}

// without returns the shortage that remains after the given pods are preempted.
func (s shortage) without(gone ...Reservation) shortage {
	rest := maps.Clone(s)
	for name := range s {
		for _, r := range gone {
			rest[name] = saturate.Sub(rest[name], r.amount(name))
		}
	}
	maps.DeleteFunc(rest, func(_ v1.ResourceName, n int64) bool { return n <= 0 })
	return rest
}

// choose greedily picks a small set of pods whose preemption frees the missing resources. Among equally useful pods
// it prefers the one with the smallest requests.
func (s shortage) choose(candidates []Reservation) (chosen []Reservation) {
	for len(s) > 0 && len(candidates) > 0 {
		best := slices.MinFunc(candidates, func(a, b Reservation) int {
			return cmp.Or(
				cmp.Compare(s.fractionLeft(a), s.fractionLeft(b)),
				cmp.Compare(a.amount(v1.ResourceMemory), b.amount(v1.ResourceMemory)),
				cmp.Compare(a.amount(v1.ResourceCPU), b.amount(v1.ResourceCPU)),
				cmp.Compare(a.Pod.UID, b.Pod.UID),
			)
		})
		chosen, s = append(chosen, best), s.without(best)
		candidates = slices.DeleteFunc(slices.Clone(candidates), func(r Reservation) bool { return r.Pod == best.Pod })
	}
	return chosen
}

// fractionLeft scores r as a preemption victim; lower is better. The score is the sum, over all resources, of (amount
// still missing after preempting r / amount missing now)².
func (s shortage) fractionLeft(r Reservation) (sum float64) {
	rest := s.without(r)
	for _, name := range slices.Sorted(maps.Keys(rest)) { // sorted, because floating-point sums depend on the order
		fraction := float64(rest[name]) / float64(s[name])
		sum += fraction * fraction
	}
	return sum
}
