package cause

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	resourcehelper "k8s.io/component-helpers/resource"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"

	"github.com/proa-project/proa/internal/diagnose/explain"
)

const reasonNodeNotReady = "NodeNotReady"

// pressures maps node conditions to their taints. Each of these conditions indicates a problem when it is True.
var pressures = map[v1.NodeConditionType]string{
	v1.NodeDiskPressure:       v1.TaintNodeDiskPressure,
	v1.NodeMemoryPressure:     v1.TaintNodeMemoryPressure,
	v1.NodePIDPressure:        v1.TaintNodePIDPressure,
	v1.NodeNetworkUnavailable: v1.TaintNodeNetworkUnavailable,
}

func node(n *v1.Node) verdict {
	v := verdict{state: "is not Ready"}
	conditions := n.Status.Conditions
	if len(conditions) == 0 {
		conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionUnknown, Message: "it has never reported a status"}}
	}
	for _, c := range conditions {
		f := finding{Reason: reasonNodeNotReady, Because: c.Message, Since: c.LastTransitionTime.Time}
		var taint string
		switch {
		case c.Type == v1.NodeReady && c.Status == v1.ConditionTrue:
			v.state = "is Ready"
		case c.Type == v1.NodeReady && c.Status == v1.ConditionFalse:
			taint = v1.TaintNodeNotReady
		case c.Type == v1.NodeReady:
			taint = v1.TaintNodeUnreachable
		case c.Status == v1.ConditionTrue:
			f.Reason, taint = string(c.Type), pressures[c.Type]
		}
		if f.What, f.Remedy = explain.ConditionTaint(taint); f.What != "" {
			v.add(f)
		}
	}
	if n.Spec.Unschedulable {
		v.add(finding{Reason: "Cordoned", Severity: explain.Warning, What: "is cordoned, so it accepts no new pods", Remedy: "when its maintenance is over, run " + kubectl("uncordon", n)})
	}
	return v
}

// eligibleNodes returns the nodes that match a pod's nodeSelector and node affinity.
func (e *engine) eligibleNodes(spec *v1.PodSpec) (eligible []*v1.Node, known bool) {
	affinity := nodeaffinity.GetRequiredNodeAffinity(&v1.Pod{Spec: *spec})
	return nodes.where(e, "", func(n *v1.Node) bool {
		matches, _ := affinity.Match(n) // an invalid term matches nothing, as in the scheduler
		return matches
	})
}

// Untolerated returns the taints that keep a pod off a node.
func Untolerated(spec *v1.PodSpec, n *v1.Node) []v1.Taint {
	return slices.DeleteFunc(slices.Clone(n.Spec.Taints), func(t v1.Taint) bool {
		return t.Effect == v1.TaintEffectPreferNoSchedule || scheduling.TolerationsTolerateTaint(klog.Logger{}, spec.Tolerations, &t, true)
	})
}

// unavailableNodes diagnoses the nodes that match the pod's nodeSelector and node affinity. It returns nil unless all
// of them are unhealthy or cordoned.
func (e *engine) unavailableNodes(p *v1.Pod) []finding {
	eligible, _ := e.eligibleNodes(&p.Spec)
	for _, n := range eligible {
		if !slices.ContainsFunc(Untolerated(&p.Spec, n), func(t v1.Taint) bool { return strings.HasPrefix(t.Key, "node.kubernetes.io/") }) {
			return nil
		}
	}
	return follow(e, eligible...)
}

// compareWithNodes extends the finding for an unschedulable pod with details that the scheduler's message omits, such
// as the taints that the pod does not tolerate.
func (e *engine) compareWithNodes(p *v1.Pod, f *finding) {
	eligible, known := e.eligibleNodes(&p.Spec)
	if !known || !strings.HasPrefix(f.Because, "0/") {
		return
	}
	if len(eligible) == 0 {
		f.Because, f.Remedy = lines(f.Because, unmatchedNodes(&p.Spec)), labelANode
		return
	}
	if because, remedy := exceedsNodes(p, eligible); because != "" {
		f.Because, f.Remedy = lines(f.Because, because), remedy
		return
	}
	if slices.ContainsFunc(eligible, func(n *v1.Node) bool { return len(Untolerated(&p.Spec, n)) == 0 }) {
		// At least one node passes the taint and affinity checks, so those checks are not what blocks the pod. Remove
		// them from the scheduler's message before looking up advice for it.
		f.Remedy = explain.Advice(strings.NewReplacer("untolerated taint", "", "node affinity/selector", "", "unschedulable", "").Replace(f.Because))
	}
	if taints := blockingTaints(&p.Spec, eligible); taints != "" {
		f.Because = lines(f.Because, "the pod does not tolerate "+taints)
	}
}

const labelANode = "label a node to match the pod's nodeSelector or node affinity, or correct them"

func unmatchedNodes(spec *v1.PodSpec) string {
	if spec.Affinity == nil && len(spec.NodeSelector) > 0 {
		return "no node has the labels " + labels.Set(spec.NodeSelector).String()
	}
	return "no node matches the pod's nodeSelector and required node affinity"
}

func blockingTaints(spec *v1.PodSpec, eligible []*v1.Node) string {
	taints := sets.New[string]()
	for _, n := range eligible {
		for _, t := range Untolerated(spec, n) {
			taints.Insert(t.ToString())
		}
	}
	return explain.Enumerate(sets.List(taints))
}

// exceedsNodes explains a resource request that exceeds the allocatable amount of every eligible node.
func exceedsNodes(p *v1.Pod, eligible []*v1.Node) (because, remedy string) {
	requests := resourcehelper.PodRequests(p, resourcehelper.PodResourcesOptions{})
	for _, name := range slices.Sorted(maps.Keys(requests)) {
		var most resource.Quantity
		for _, n := range eligible {
			if q := n.Status.Allocatable[name]; q.Cmp(most) > 0 {
				most = q
			}
		}
		switch request := requests[name]; {
		case request.Cmp(most) <= 0:
		case most.IsZero():
			return fmt.Sprintf("no eligible node offers %s", name), "remove the request, or make a node provide the resource; devices need a device plugin"
		default:
			return fmt.Sprintf("the pod requests %s %s, and the largest eligible node has %s", &request, name, &most),
				fmt.Sprintf("lower the pod's %s request, which defaults to its limit, or add a larger node", name)
		}
	}
	return "", ""
}
