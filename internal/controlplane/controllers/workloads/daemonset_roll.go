package workloads

import (
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
)

// rollingUpdate takes one step of a rolling update.
func (w *daemonSetPlanner) rollingUpdate() {
	surge, unavailable, wanted := w.updateBounds()
	if surge > 0 {
		w.replaceBySurge(surge, wanted)
		return
	}
	w.replaceInPlace(unavailable)
}

// newAndOldPod returns the updated pod and the outdated pod on a node. ok is false if there are duplicates, which
// planner.manage must remove first.
func (w *daemonSetPlanner) newAndOldPod(pods []*v1.Pod) (current, old *v1.Pod, ok bool) {
	for _, p := range pods {
		switch {
		case p.DeletionTimestamp != nil:
		case w.current(p):
			if current != nil {
				return nil, nil, false
			}
			current = p
		default:
			if old != nil {
				return nil, nil, false
			}
			old = p
		}
	}
	return current, old, true
}

// nodesInUse returns the nodes that should have a pod or have one, even if the node was deleted.
func (w *daemonSetPlanner) nodesInUse() []string {
	names := slices.Collect(maps.Keys(w.on))
	for name, e := range w.eligible {
		if e.shouldRun && len(w.on[name]) == 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// replaceInPlace deletes outdated pods, which planner.manage later replaces. Unavailable pods are deleted immediately,
// and available pods as maxUnavailable allows.
func (w *daemonSetPlanner) replaceInPlace(most int) {
	missing := 0
	var candidates []*v1.Pod
	for _, name := range w.nodesInUse() {
		current, old, ok := w.newAndOldPod(w.on[name])
		switch {
		case !ok, (current == nil) == (old == nil):
			missing++
		case current != nil:
			if !w.available(current) {
				missing++
			}
		case !w.available(old):
			if !w.returning(old) {
				w.remove(old)
			}
			missing++
		default:
			candidates = append(candidates, old)
		}
	}
	w.remove(candidates[:min(len(candidates), max(0, most-missing))]...)
}

// replaceBySurge creates new pods alongside the old ones, and deletes an old pod once the new one is available.
func (w *daemonSetPlanner) replaceBySurge(most, wanted int) {
	surging, available := 0, 0
	var candidates []string
	var misplaced []*v1.Pod
	for _, name := range w.nodesInUse() {
		current, old, ok := w.newAndOldPod(w.on[name])
		if !ok {
			surging++
			continue
		}
		if serving := old; serving != nil && w.available(serving) || old == nil && current != nil && w.available(current) {
			available++
		}
		switch {
		case old == nil:
		case current != nil:
			if w.available(current) {
				w.remove(old)
			} else {
				surging++
			}
		case !w.available(old) && w.returning(old):
		case !w.eligible[name].shouldRun && w.available(old):
			misplaced = append(misplaced, old)
		case !w.eligible[name].shouldRun:
			w.remove(old)
		case !w.available(old):
			w.step.create = append(w.step.create, name)
		default:
			candidates = append(candidates, name)
		}
	}
	w.remove(misplaced[:min(len(misplaced), max(0, available-wanted))]...)
	w.step.create = append(w.step.create, candidates[:min(len(candidates), max(0, most-surging))]...)
}
