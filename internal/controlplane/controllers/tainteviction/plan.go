package tainteviction

import (
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"github.com/proa-project/proa/internal/controlplane/controllers/podcontrol"
	"github.com/proa-project/proa/internal/kube/saturate"
)

// noExecuteTaints returns the taints that evict pods.
func noExecuteTaints(node *v1.Node) (taints []v1.Taint) {
	for _, t := range node.Spec.Taints {
		if t.Effect == v1.TaintEffectNoExecute {
			taints = append(taints, t)
		}
	}
	return taints
}

// evictIn returns the time until a pod must be evicted from a node with these taints. The result is 0 if any taint is
// not tolerated. Otherwise the shortest tolerationSeconds applies, measured from when the taint was added or the pod
// was scheduled, whichever is later. The boolean is true if all taints are tolerated forever.
func evictIn(p *v1.Pod, taints []v1.Taint, now time.Time) (in time.Duration, stay bool) {
	stay = true
	here := p.CreationTimestamp.Time
	if c := podcontrol.FindCondition(p, v1.PodScheduled); c != nil && c.Status == v1.ConditionTrue && c.LastTransitionTime.After(here) {
		here = c.LastTransitionTime.Time
	}
	for i := range taints {
		limit, tolerated, forever := toleratedFor(p.Spec.Tolerations, &taints[i])
		if !tolerated {
			return 0, false
		}
		if forever {
			continue
		}
		since := here
		if t := taints[i].TimeAdded; t != nil && t.After(since) {
			since = t.Time
		}
		if left := max(0, since.Add(limit).Sub(now)); stay || left < in {
			in = left
		}
		stay = false
	}
	return in, stay
}

// toleratedFor returns the shortest toleration that matches a taint.
func toleratedFor(tolerations []v1.Toleration, taint *v1.Taint) (limit time.Duration, tolerated, forever bool) {
	forever = true
	for i := range tolerations {
		t := &tolerations[i]
		if !t.ToleratesTaint(klog.Background(), taint, true) {
			continue
		}
		tolerated = true
		if t.TolerationSeconds == nil {
			continue
		}
		d := saturate.Seconds(max(0, *t.TolerationSeconds))
		if forever || d < limit {
			limit = d
		}
		forever = false
	}
	return limit, tolerated, forever
}
