package cause

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"
	resourcehelper "k8s.io/component-helpers/resource"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	storagehelpers "k8s.io/component-helpers/storage/volume"
	klog "k8s.io/klog/v2"

	"github.com/proa-project/proa/internal/diagnose/why/finding"
	"github.com/proa-project/proa/internal/diagnose/why/remedy"
	"github.com/proa-project/proa/internal/diagnose/why/snapshot"
	podspec "github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/sys/lazyregexp"
	"github.com/proa-project/proa/internal/sys/typo"
)

var futilePreemption = lazyregexp.MustCompile(`( no new claims to deallocate,)? preemption: 0/\d+ nodes are available:` +
	`( \d+ (Preemption is not helpful for scheduling|No preemption victims found for incoming pod)[,.])+$`)

// unscheduled explains a pod that is not bound to a node.
func unscheduled(a *podCheck) []Finding {
	p, c := a.Pod, condition(a.Pod, v1.PodScheduled)
	if p.Spec.NodeName != "" || hasCondition(p, v1.PodScheduled) {
		return nil
	}

	// The scheduler, like upstream's, ends some messages with a meaningless "not found".
	message := futilePreemption.ReplaceAllString(strings.Replace(c.Message, ". not found", ".", 1), "")
	f := Finding{Reason: finding.Unschedulable, What: "is waiting for a node", Because: message}
	f.Message = message
	f.Since = cmp.Or(c.LastTransitionTime.Time, created(p))
	switch {
	case len(p.Spec.SchedulingGates) > 0:
		f.Reason = finding.SchedulingGated
		f.Severity = finding.Info
		gates := each(p.Spec.SchedulingGates, func(g v1.PodSchedulingGate) string { return g.Name })
		f.Because = "the controllers that added its scheduling gates have not removed them: " + strings.Join(gates, ", ")
	case c.Type == "":
		f.Severity = afterGrace(a.pass, p, finding.Error)
		f.Because = fmt.Sprintf("its scheduler %+q has not tried it", p.Spec.SchedulerName)
		if len(p.Spec.ResourceClaims) > 0 { // no condition reports a missing ResourceClaim
			f.Because += ", and does not until its resourceClaims exist"
		}
	default:
		compareWithNodes(a.pass, p, message, &f)
	}

	found := []Finding{f}
	for _, n := range keep(a.Nodes, func(n snapshot.Node) bool { return len(n.Reasons) > 0 }) {
		found = append(found, Finding{
			Reason: finding.DoesNotFit, Detail: n.Name, Severity: f.Severity, What: "does not fit on node " + n.Name,
			Because: lines(strings.Join(n.Reasons, "; "), blockingTaints(&p.Spec, cmp.Or(nodes.find(a.pass, "", n.Name), &v1.Node{}))),
		})
	}
	return found
}

// compareWithNodes adds to the finding for an unschedulable pod what the scheduler's message omits.
func compareWithNodes(e *pass, p *v1.Pod, message string, f *Finding) {
	eligible, known := eligibleNodes(e, &p.Spec)
	open := keep(eligible, func(n *v1.Node) bool { return len(untolerated(&p.Spec, n)) == 0 })
	if m := insufficient.FindStringSubmatch(message); m != nil {
		f.Remedy = remedy.LowerRequest(p, v1.ResourceName(m[1]), open)
	}

	switch because, name := exceedsNodes(p, eligible); {
	case !strings.HasPrefix(message, "0/"):
	case !known:
		nameRivals(e, p, nil, message, f)
	case len(eligible) == 0:
		f.Because = lines(unmatchedNodes(e, &p.Spec), message)
		f.Remedy = remedy.MatchNode(&p.Spec, nodes.hints(e, ""))
	case because != "":
		f.Because = lines(because, message)
		f.Remedy = remedy.LowerRequest(p, name, eligible)
	case len(open) == 0:
		f.Because = lines(message, "the pod does not tolerate "+blockingTaints(&p.Spec, eligible...))
		f.Remedy = remedy.Tolerate(untolerated(&p.Spec, eligible[0]))
	default: // neither taints nor labels block the pod
		pinned, move := pinnedVolumes(e, p, open)
		f.Because = lines(message, pinned)
		f.Remedy = cmp.Or(move, f.Remedy)
		nameRivals(e, p, open, message, f)
	}
}

// untolerated returns the taints that keep a pod off a node.
func untolerated(spec *v1.PodSpec, n *v1.Node) []v1.Taint {
	return without(n.Spec.Taints, func(t v1.Taint) bool {
		return t.Effect == v1.TaintEffectPreferNoSchedule || scheduling.TolerationsTolerateTaint(klog.Logger{}, spec.Tolerations, &t, true)
	})
}

func blockingTaints(spec *v1.PodSpec, eligible ...*v1.Node) string {
	var taints []string
	for _, n := range eligible {
		taints = append(taints, each(untolerated(spec, n), func(t v1.Taint) string { return t.ToString() + " of " + refOf(n).String() })...)
	}
	return enumerateSet(taints)
}

// eligibleNodes returns the nodes that match a pod's nodeSelector and node affinity.
func eligibleNodes(e *pass, spec *v1.PodSpec) (eligible []*v1.Node, known bool) {
	affinity := nodeaffinity.GetRequiredNodeAffinity(&v1.Pod{Spec: *spec})
	return nodes.where(e, "", func(n *v1.Node) bool {
		matches, _ := affinity.Match(n) // an invalid term matches nothing, as in the scheduler
		return matches
	})
}

// unavailableNodes diagnoses a pod's eligible nodes, if all of them are unhealthy or cordoned.
func unavailableNodes(e *pass, p *v1.Pod) []Finding {
	isCondition := func(t v1.Taint) bool { return strings.HasPrefix(t.Key, "node.kubernetes.io/") }
	eligible, _ := eligibleNodes(e, &p.Spec)
	if slices.ContainsFunc(eligible, func(n *v1.Node) bool { return !slices.ContainsFunc(untolerated(&p.Spec, n), isCondition) }) {
		return nil
	}
	return keep(follow(e, eligible...), func(f Finding) bool { return f.Object.Kind == nodes.Kind })
}

// unmatchedNodes describes what a pod requires of a node's labels, and the values that nodes have instead.
func unmatchedNodes(e *pass, spec *v1.PodSpec) string {
	var required []string
	keys := slices.Collect(maps.Keys(spec.NodeSelector))
	if len(keys) > 0 {
		required = append(required, "has the labels "+labels.Set(spec.NodeSelector).String())
	}
	if a := spec.Affinity; a != nil && a.NodeAffinity != nil && a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution != nil {
		terms, used := describeTerms(a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution)
		required = append(required, "matches the required node affinity "+terms)
		keys = append(keys, used...)
	}

	var present []string
	for _, n := range nodes.hints(e, "") {
		for key, value := range n.Labels {
			if slices.ContainsFunc(keys, func(wanted string) bool { return typo.Similar(key, wanted) }) {
				present = append(present, key+"="+value)
			}
		}
	}
	return "no node " + strings.Join(required, " and ") + "; nodes have " + cmp.Or(enumerateSet(present), "no such label")
}

func describeTerms(selector *v1.NodeSelector) (text string, keys []string) {
	var terms []string
	for _, term := range selector.NodeSelectorTerms {
		all := slices.Concat(term.MatchExpressions, term.MatchFields)
		keys = append(keys, each(all, func(r v1.NodeSelectorRequirement) string { return r.Key })...)
		terms = append(terms, strings.Join(each(all, func(r v1.NodeSelectorRequirement) string {
			return strings.TrimSuffix(fmt.Sprintf("%s %s %v", r.Key, r.Operator, r.Values), " []")
		}), " and "))
	}
	return strings.Join(terms, ", or "), keys
}

// pinnedVolumes describes the pod's volumes that none of the nodes can use.
func pinnedVolumes(e *pass, p *v1.Pod, open []*v1.Node) (text string, move remedy.Remedy) {
	for _, pv := range volumes.hints(e, "") {
		ref, a := pv.Spec.ClaimRef, pv.Spec.NodeAffinity
		isUsed := ref != nil && ref.Namespace == p.Namespace && slices.Contains(podspec.ClaimNames(p), ref.Name)
		if isUsed && !slices.ContainsFunc(open, func(n *v1.Node) bool { return storagehelpers.CheckNodeAffinity(pv, n.Labels) == nil }) {
			terms, _ := describeTerms(a.Required)
			text = lines(text, fmt.Sprintf("claim %s is bound to %s, which needs a node with %s", ref.Name, refOf(pv), terms))
			var there []volumeusage.Directory
			if hasChangedCopies(pv) {
				there = directoriesOn(e, open[0])
			}
			move = cmp.Or(move, remedy.MoveVolume(pv, open[0], nodes.hints(e, ""), there))
		}
	}
	return text, move
}

// exceedsNodes explains a resource request that exceeds the allocatable amount of every eligible node.
func exceedsNodes(p *v1.Pod, eligible []*v1.Node) (because string, _ v1.ResourceName) {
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
			return fmt.Sprintf("no eligible node offers %s", name), name
		default:
			return fmt.Sprintf("the pod requests %s %s, and the largest eligible node has %s", &request, name, &most), name
		}
	}
	return "", ""
}
