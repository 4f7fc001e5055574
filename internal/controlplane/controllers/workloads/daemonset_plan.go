package workloads

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/proa-project/proa/internal/controlplane/controllers/podcontrol"
)

// daemonSetBurst is the maximum number of pods created or deleted in one reconciliation.
const daemonSetBurst = 250

// daemonSetSnapshot is the cluster state on which one reconciliation of a DaemonSet is based.
type daemonSetSnapshot struct {
	ds      *appsv1.DaemonSet
	nodes   []*v1.Node
	pods    []*v1.Pod // controlled by the DaemonSet
	hash    string    // hash of the current template
	now     time.Time
	backoff func(node string) time.Duration // delay before a failed pod on the node may be replaced
}

// daemonSetStep lists the actions to take in one reconciliation of a DaemonSet.
type daemonSetStep struct {
	remove  []*v1.Pod
	create  []string // node names
	failed  []string // nodes whose backoff must be increased, because their pod has failed
	events  []event
	status  appsv1.DaemonSetStatus
	recheck time.Duration
}

// daemonSetPlanner holds the intermediate state while plan decides which daemon pods to create and delete.
type daemonSetPlanner struct {
	daemonSetSnapshot
	eligible map[string]eligibility // by node name
	on       map[string][]*v1.Pod
	step     daemonSetStep
}

func planDaemonSet(s daemonSetSnapshot) daemonSetStep {
	w := &daemonSetPlanner{daemonSetSnapshot: s, eligible: map[string]eligibility{}, on: map[string][]*v1.Pod{}}
	f := newNodeFilter(s.ds)
	for _, n := range s.nodes {
		w.eligible[n.Name] = f.evaluate(n)
	}
	for _, p := range s.pods {
		if podcontrol.IsTerminal(p) && p.DeletionTimestamp != nil {
			continue // terminating pods need no action
		}
		if node := nodeOf(p); node != "" {
			w.on[node] = append(w.on[node], p)
		}
	}
	for _, pods := range w.on {
		slices.SortFunc(pods, oldestFirst)
	}
	w.updateStatus()
	w.manage()
	if len(w.step.remove) == 0 && len(w.step.create) == 0 && s.ds.Spec.UpdateStrategy.Type == appsv1.RollingUpdateDaemonSetStrategyType {
		w.rollingUpdate()
	}
	w.step.create = w.step.create[:min(len(w.step.create), daemonSetBurst)]
	w.step.remove = w.step.remove[:min(len(w.step.remove), daemonSetBurst)]
	return w.step
}

// oldestFirst sorts pods by creation time. Pods without a node come last.
func oldestFirst(a, b *v1.Pod) int {
	unplaced := func(p *v1.Pod) int {
		if p.Spec.NodeName == "" {
			return 1
		}
		return 0
	}
	return cmp.Or(unplaced(a)-unplaced(b), a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
}

func (w *daemonSetPlanner) nodeNames() []string { return slices.Sorted(maps.Keys(w.eligible)) }

func (w *daemonSetPlanner) available(p *v1.Pod) bool {
	yes, in := podcontrol.IsAvailable(p, w.ds.Spec.MinReadySeconds, w.now)
	w.step.recheck = podcontrol.ShorterDelay(w.step.recheck, in)
	return yes
}

func (w *daemonSetPlanner) returning(p *v1.Pod) bool { return isReturning(p, w.now, &w.step.recheck) }

func (w *daemonSetPlanner) current(p *v1.Pod) bool {
	generation := w.ds.Annotations[appsv1.DeprecatedTemplateGeneration]
	return w.hash != "" && p.Labels[appsv1.DefaultDaemonSetUniqueLabelKey] == w.hash ||
		generation != "" && p.Labels[generationLabel] == generation
}

// updateStatus computes the pod counts of the status.
func (w *daemonSetPlanner) updateStatus() {
	st := appsv1.DaemonSetStatus{ObservedGeneration: w.ds.Generation, CollisionCount: w.ds.Status.CollisionCount, Conditions: w.ds.Status.Conditions}
	for name, f := range w.eligible {
		pods := w.on[name]
		switch {
		case !f.shouldRun && len(pods) > 0:
			st.NumberMisscheduled++
		case f.shouldRun && len(pods) == 0:
			st.DesiredNumberScheduled++
		case f.shouldRun:
			st.DesiredNumberScheduled++
			st.CurrentNumberScheduled++
			if podcontrol.IsReady(pods[0]) {
				st.NumberReady++
			}
			if w.available(pods[0]) {
				st.NumberAvailable++
			}
			if w.current(pods[0]) {
				st.UpdatedNumberScheduled++
			}
		}
	}
	st.NumberUnavailable = st.DesiredNumberScheduled - st.NumberAvailable
	w.step.status = st
}

// manage ensures that each eligible node has one pod, and other nodes have none.
func (w *daemonSetPlanner) manage() {
	for _, name := range w.nodeNames() {
		f, pods := w.eligible[name], w.on[name]
		switch {
		case f.shouldRun && len(pods) == 0:
			w.step.create = append(w.step.create, name)
		case f.mayContinue:
			w.removeDuplicates(name, w.activePods(name, pods))
		default:
			w.remove(pods...)
		}
	}
	for node, pods := range w.on {
		if _, exists := w.eligible[node]; exists {
			continue
		}
		for _, p := range pods {
			// The pod's target node is gone. The pod garbage collector handles only scheduled pods, so delete this one
			// here.
			if p.Spec.NodeName == "" {
				w.remove(p)
			}
		}
	}
}

func (w *daemonSetPlanner) remove(pods ...*v1.Pod) {
	for _, p := range pods {
		if p.DeletionTimestamp == nil {
			w.step.remove = append(w.step.remove, p)
		}
	}
}

// activePods returns a node's pods that have not terminated, and marks terminated pods for deletion. Failed pods are
// deleted with a backoff.
func (w *daemonSetPlanner) activePods(node string, pods []*v1.Pod) (living []*v1.Pod) {
	for _, p := range pods {
		switch {
		case p.DeletionTimestamp != nil:
		case p.Status.Phase == v1.PodFailed:
			if wait := w.backoff(node); wait > 0 {
				w.step.recheck = podcontrol.ShorterDelay(w.step.recheck, wait)
				continue
			}
			w.step.failed = append(w.step.failed, node)
			w.event(v1.EventTypeWarning, "FailedDaemonPod", "Found failed daemon pod %s/%s on node %s, will try to kill it", p.Namespace, p.Name, node)
			w.remove(p)
		case p.Status.Phase == v1.PodSucceeded:
			w.event(v1.EventTypeNormal, "SucceededDaemonPod", "Found succeeded daemon pod %s/%s on node %s, will try to delete it", p.Namespace, p.Name, node)
			w.remove(p)
		default:
			living = append(living, p)
		}
	}
	return living
}

func (w *daemonSetPlanner) event(kind, reason, format string, args ...any) {
	w.step.events = append(w.step.events, event{kind, reason, fmt.Sprintf(format, args...)})
}

// removeDuplicates deletes all but the oldest pod on a node. With maxSurge, it keeps one outdated pod alongside one
// updated pod until the updated pod is available.
func (w *daemonSetPlanner) removeDuplicates(node string, living []*v1.Pod) {
	if w.surge(1) == 0 {
		if len(living) > 1 {
			w.remove(living[1:]...)
		}
		return
	}
	switch len(living) {
	case 0:
		if w.eligible[node].shouldRun {
			w.step.create = append(w.step.create, node)
		}
		return
	case 1:
		return
	}
	var oldest, newest *v1.Pod
	for _, p := range living {
		isNew := p.Labels[appsv1.DefaultDaemonSetUniqueLabelKey] == w.hash
		switch {
		case isNew && newest == nil:
			newest = p
		case !isNew && oldest == nil:
			oldest = p
		default:
			w.remove(p)
		}
	}
	if oldest != nil && newest != nil && (!podcontrol.IsReady(oldest) && !w.returning(oldest) || w.available(newest)) {
		w.remove(oldest)
	}
}

func (w *daemonSetPlanner) surge(nodes int) int {
	r := w.ds.Spec.UpdateStrategy.RollingUpdate
	if w.ds.Spec.UpdateStrategy.Type != appsv1.RollingUpdateDaemonSetStrategyType || r == nil {
		return 0
	}
	return scaledToNodes(r.MaxSurge, nodes)
}

func scaledToNodes(v *intstr.IntOrString, of int) int {
	if v == nil {
		return 0
	}
	n, err := intstr.GetScaledValueFromIntOrPercent(v, of, true)
	if err != nil {
		return 0 // cannot happen: the API server has validated the value
	}
	return n
}

// updateBounds returns maxSurge and maxUnavailable as numbers of pods, and the number of eligible nodes.
func (w *daemonSetPlanner) updateBounds() (surge, unavailable, wanted int) {
	wanted = int(w.step.status.DesiredNumberScheduled)
	surge = w.surge(wanted)
	if r := w.ds.Spec.UpdateStrategy.RollingUpdate; r != nil {
		unavailable = scaledToNodes(r.MaxUnavailable, wanted)
	}
	if surge == 0 && unavailable == 0 {
		unavailable = 1
	}
	return surge, unavailable, wanted
}
