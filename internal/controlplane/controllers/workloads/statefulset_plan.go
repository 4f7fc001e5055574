package workloads

import (
	"cmp"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/controlplane/controllers/podcontrol"
)

// templateVersion is a revision's name and template.
type templateVersion struct {
	name     string
	template *v1.PodTemplateSpec
}

// statefulSetSnapshot is the cluster state on which one reconciliation of a StatefulSet is based.
type statefulSetSnapshot struct {
	set             *appsv1.StatefulSet
	pods            []*v1.Pod // controlled by the StatefulSet
	current, update templateVersion
	now             time.Time
	// staleClaims reports whether p's claims are still owned by a previous pod of the same name, and await deletion.
	staleClaims func(p *v1.Pod) bool
}

// statefulSetStep lists the actions to take in one reconciliation of a StatefulSet.
type statefulSetStep struct {
	create         []*v1.Pod
	remove         []*v1.Pod
	updateIdentity []*v1.Pod // pods with wrong identity labels or volumes
	claims         []*v1.Pod // pending pods whose claims may be missing
	claimOwners    []*v1.Pod // replicas, whose claims must follow the retention policy
	condemned      []*v1.Pod // surplus pods, whose claims must follow it before they are removed
	stuck          *v1.Pod   // the pod in remove that would block upstream's rollout, or nil
	unavailable    int       // replicas that are missing or unavailable
	status         appsv1.StatefulSetStatus
	subtracted     int32 // outdated pods that status.currentReplicas already counts as removed
	recheck        time.Duration
}

// afterFailedCreation postpones the update of running pods, because nothing would replace them. A scale-down proceeds: it
// may free the quota that the creation lacks.
func (s *statefulSetStep) afterFailedCreation() {
	s.remove = slices.DeleteFunc(s.remove, func(p *v1.Pod) bool {
		return !slices.Contains(s.condemned, p) && !podcontrol.IsTerminal(p) && runsContainer(p)
	})
}

// statefulSetPlanner holds the intermediate state while plan decides which pods to create and delete. Its memory use is
// proportional to the existing pods, not to spec.replicas. A pod's index is its ordinal minus spec.ordinals.start.
type statefulSetPlanner struct {
	statefulSetSnapshot
	replicas map[int]*v1.Pod // by index
	indexes  []int           // the keys of replicas, in ascending order
	surplus  []*v1.Pod       // pods outside the ordinal range, highest ordinal first
	removed  map[*v1.Pod]bool
	step     statefulSetStep
}

func planStatefulSet(s statefulSetSnapshot) statefulSetStep {
	w := &statefulSetPlanner{statefulSetSnapshot: s, replicas: make(map[int]*v1.Pod, len(s.pods)), removed: map[*v1.Pod]bool{}}
	for _, p := range s.pods {
		ordinal, ok := ordinalOf(s.set, p)
		switch {
		case !ok:
		case inOrdinalRange(s.set, ordinal):
			w.replicas[ordinal-startOrdinal(s.set)] = p
		default:
			w.surplus = append(w.surplus, p)
		}
	}
	w.indexes = slices.Sorted(maps.Keys(w.replicas))
	slices.SortFunc(w.surplus, func(a, b *v1.Pod) int {
		i, _ := ordinalOf(s.set, a)
		k, _ := ordinalOf(s.set, b)
		return cmp.Compare(k, i)
	})
	w.updateStatus()
	if s.set.DeletionTimestamp == nil && w.clearOldRevisions() {
		w.manage()
	}
	w.completeUpdate()
	return w.step
}

// newVersionedPod builds the pod for an index. Indexes below the rolling update partition use the old template.
func (w *statefulSetPlanner) newVersionedPod(index int) *v1.Pod {
	v := w.update
	strategy := w.set.Spec.UpdateStrategy
	old := 0
	switch {
	case strategy.RollingUpdate != nil:
		old = w.partition()
	case strategy.Type == appsv1.RollingUpdateStatefulSetStrategyType:
		old = int(w.set.Status.CurrentReplicas)
	}
	if index < old {
		v = w.current
	}
	return newStatefulPod(w.set, v.template, v.name, startOrdinal(w.set)+index)
}

func (w *statefulSetPlanner) partition() int {
	if r := w.set.Spec.UpdateStrategy.RollingUpdate; r != nil && r.Partition != nil {
		return int(*r.Partition)
	}
	return 0
}

func (w *statefulSetPlanner) available(p *v1.Pod) bool {
	yes, in := podcontrol.IsAvailable(p, w.set.Spec.MinReadySeconds, w.now)
	w.step.recheck = podcontrol.ShorterDelay(w.step.recheck, in)
	return yes
}

func (w *statefulSetPlanner) returning(p *v1.Pod) bool { return isReturning(p, w.now, &w.step.recheck) }

func (w *statefulSetPlanner) unavailable(p *v1.Pod) bool {
	return !w.available(p) || p.DeletionTimestamp != nil
}

func (w *statefulSetPlanner) parallel() bool {
	return w.set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement
}

func (w *statefulSetPlanner) rolling() bool {
	t := w.set.Spec.UpdateStrategy.Type
	return t == appsv1.RollingUpdateStatefulSetStrategyType || t == ""
}

func (w *statefulSetPlanner) updateStatus() {
	st := appsv1.StatefulSetStatus{
		ObservedGeneration: w.set.Generation, CurrentRevision: w.current.name, UpdateRevision: w.update.name,
		CollisionCount: w.set.Status.CollisionCount, Conditions: w.set.Status.Conditions,
	}
	for _, p := range w.pods {
		st.Replicas++
		if p.Status.Phase == v1.PodRunning && podcontrol.IsReady(p) {
			st.ReadyReplicas++
			if w.available(p) {
				st.AvailableReplicas++
			}
		}
		if p.DeletionTimestamp != nil {
			continue
		}
		if podRevision(p) == w.current.name {
			st.CurrentReplicas++
		}
		if podRevision(p) == w.update.name {
			st.UpdatedReplicas++
		}
	}
	w.step.status = st
	w.step.unavailable = w.unavailableFrom(0)
}

// unavailableFrom returns how many replicas are missing or unavailable, from an index on.
func (w *statefulSetPlanner) unavailableFrom(first int) int {
	count := max(statefulSetReplicas(w.set)-first, 0)
	for i, p := range w.replicas {
		if i >= first && !w.unavailable(p) {
			count--
		}
	}
	return count
}

// manage creates missing pods, then deletes surplus pods, and then updates outdated pods. With OrderedReady, it stops
// at the first pod that is not in its desired state.
func (w *statefulSetPlanner) manage() {
	w.step.claimOwners = slices.Collect(maps.Values(w.replicas))
	if w.parallel() {
		w.ensureAll()
	} else if !w.ensureInOrder() {
		return
	}
	w.step.condemned = w.surplus // only now is the scale-down certain
	unhealthy := w.firstUnavailableSurplus()
	for _, p := range w.surplus {
		w.scaleDown(p, unhealthy)
		if !w.parallel() {
			return
		}
	}
	if w.rolling() {
		w.rollingUpdate()
	}
}

// ensureInOrder handles the first replica that is missing or not running. It returns true if all replicas are
// running and available.
func (w *statefulSetPlanner) ensureInOrder() bool {
	for i := range statefulSetReplicas(w.set) {
		p := w.replicas[i]
		if p == nil {
			w.create(i)
			return false
		}
		if !w.ensureRunning(p) {
			if w.rolling() && w.returnsUpdated(i) && !w.successorTerminates(i) {
				w.replaceIdle(p)
			}
			return false
		}
	}
	return true
}

// successorTerminates reports whether a pod with a higher ordinal than the index's is terminating.
func (w *statefulSetPlanner) successorTerminates(index int) bool {
	return slices.ContainsFunc(w.pods, func(p *v1.Pod) bool {
		ordinal, ok := ordinalOf(w.set, p)
		return ok && ordinal > startOrdinal(w.set)+index && p.DeletionTimestamp != nil
	})
}

// ensureAll checks all existing replicas and creates missing replicas, up to the burst limit.
func (w *statefulSetPlanner) ensureAll() {
	for _, i := range w.indexes {
		w.ensureRunning(w.replicas[i])
	}
	left := podcontrol.Burst(max(replicaBytes(w.set), w.current.template.Size()))
	for i := 0; i < statefulSetReplicas(w.set) && left > 0; i++ {
		if w.replicas[i] == nil {
			w.create(i)
			left--
		}
	}
}

func (w *statefulSetPlanner) create(index int) {
	if p := w.newVersionedPod(index); !w.staleClaims(p) {
		w.step.create = append(w.step.create, p)
	}
}

// replaceIdle deletes an outdated pod that has no running container. Such a pod may never become ready, for example
// because of a bad image that the update fixes, and would block the update.
func (w *statefulSetPlanner) replaceIdle(p *v1.Pod) {
	if w.old(p) && !runsContainer(p) && !w.returning(p) {
		w.deleteOutdated(p)
		if !isStarting(p, w.now) {
			w.step.stuck = p
		}
	}
}

// startTime is how long a pod without errors counts as starting. Its status does not show a missing volume.
const startTime = 5 * time.Second

// isStarting reports whether a pod without a running container will probably start by itself.
func isStarting(p *v1.Pod, now time.Time) bool {
	failed := func(c v1.ContainerStatus) bool {
		if w := c.State.Waiting; w != nil {
			return w.Reason != "ContainerCreating" && w.Reason != "PodInitializing"
		}
		return c.State.Terminated != nil && c.State.Terminated.ExitCode != 0
	}
	unschedulable := func(c v1.PodCondition) bool { return c.Reason == v1.PodReasonUnschedulable }

	return p.Status.Phase == v1.PodPending && now.Sub(p.CreationTimestamp.Time) < startTime &&
		!slices.ContainsFunc(p.Status.Conditions, unschedulable) &&
		!slices.ContainsFunc(slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses), failed)
}

func runsContainer(p *v1.Pod) bool {
	if len(p.Status.ContainerStatuses) == 0 {
		return p.Status.Phase == v1.PodRunning
	}
	return slices.ContainsFunc(slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses), func(c v1.ContainerStatus) bool { return c.State.Running != nil })
}

// ensureRunning replaces or repairs a pod if necessary. It returns false if pods with higher ordinals must wait.
func (w *statefulSetPlanner) ensureRunning(p *v1.Pod) (ok bool) {
	switch {
	case podcontrol.IsTerminal(p): // a later reconciliation recreates the pod
		w.remove(p)
		return false
	case p.Status.Phase == v1.PodPending && p.DeletionTimestamp == nil:
		w.step.claims = append(w.step.claims, p)
	}
	if p.DeletionTimestamp != nil || !w.parallel() && (p.Status.Phase != v1.PodRunning || !w.available(p)) {
		return false
	}
	if p.Labels[appsv1.StatefulSetPodNameLabel] != p.Name || !hasVolumes(w.set, p) {
		w.step.updateIdentity = append(w.step.updateIdentity, p)
	}
	return true
}

// remove marks a pod for deletion, unless it is already terminating or MaxBurst has been reached.
func (w *statefulSetPlanner) remove(p *v1.Pod) {
	if p.DeletionTimestamp == nil && len(w.step.remove) < podcontrol.MaxBurst {
		w.step.remove, w.removed[p] = append(w.step.remove, p), true
	}
}

// scaleDown deletes a surplus pod. With OrderedReady, the only unhealthy pod that may be deleted is firstUnhealthy.
func (w *statefulSetPlanner) scaleDown(p, firstUnhealthy *v1.Pod) {
	if w.parallel() || p == firstUnhealthy || p.Status.Phase == v1.PodRunning && w.available(p) {
		w.remove(p)
	}
}

// firstUnavailableSurplus returns the unavailable surplus pod with the lowest ordinal.
func (w *statefulSetPlanner) firstUnavailableSurplus() *v1.Pod {
	for _, p := range slices.Backward(w.surplus) {
		if w.unavailable(p) {
			return p
		}
	}
	return nil
}

func (w *statefulSetPlanner) old(p *v1.Pod) bool {
	return podRevision(p) != w.update.name && p.DeletionTimestamp == nil && !w.removed[p]
}

// maxUnavailable applies to the replicas from the partition on, of which it may be a percentage.
func maxUnavailable(set *appsv1.StatefulSet) int {
	if r := set.Spec.UpdateStrategy.RollingUpdate; r != nil && r.MaxUnavailable != nil {
		updatable := max(statefulSetReplicas(set)-int(ptr.Deref(r.Partition, 0)), 0)
		if n, err := intstr.GetScaledValueFromIntOrPercent(r.MaxUnavailable, updatable, false); err == nil {
			return max(n, 1)
		}
	}
	return 1
}

// returnsUpdated reports whether the pod at an index would be recreated from the update revision. Replacing any other
// unavailable pod would repeat forever.
func (w *statefulSetPlanner) returnsUpdated(index int) bool {
	if w.set.Spec.UpdateStrategy.RollingUpdate != nil || w.current.name == w.update.name {
		return index >= w.partition()
	}
	remaining := int(w.step.status.CurrentReplicas)
	if podRevision(w.replicas[index]) == w.current.name {
		remaining--
	}
	return index >= remaining
}

// rollingUpdate deletes pods of old revisions, from the highest ordinal down to the partition, within
// maxUnavailable.
func (w *statefulSetPlanner) rollingUpdate() {
	// The API defaults the field, unless its feature gate is off.
	if r := w.set.Spec.UpdateStrategy.RollingUpdate; r != nil && r.MaxUnavailable == nil {
		w.updateNext()
		return
	}

	most, missing := maxUnavailable(w.set), w.unavailableFrom(w.partition())
	from, _ := slices.BinarySearch(w.indexes, w.partition())
	// Replace outdated pods that are already unavailable. Deleting them cannot reduce availability, so maxUnavailable
	// does not apply.
	if w.parallel() {
		for _, i := range slices.Backward(w.indexes[from:]) {
			if p := w.replicas[i]; w.old(p) && !w.available(p) && w.returnsUpdated(i) && !w.returning(p) {
				w.deleteOutdated(p)
			}
		}
	}
	for _, i := range slices.Backward(w.indexes[from:]) {
		if p := w.replicas[i]; missing < most && w.old(p) {
			w.deleteOutdated(p)
			missing++
		}
	}
}

// updateNext deletes the outdated pod with the highest ordinal, once the pods above it are available. Unlike with
// maxUnavailable, the pods below it do not matter.
func (w *statefulSetPlanner) updateNext() {
	for i := statefulSetReplicas(w.set) - 1; i >= w.partition(); i-- {
		switch p := w.replicas[i]; {
		case p != nil && w.old(p):
			w.deleteOutdated(p)
			return
		case p == nil || w.unavailable(p):
			return
		}
	}
}

func (w *statefulSetPlanner) deleteOutdated(p *v1.Pod) {
	w.remove(p)
	if w.removed[p] && podRevision(p) == w.current.name {
		w.step.status.CurrentReplicas--
		w.step.subtracted++
	}
}

// completeUpdate sets status.currentRevision to the update revision once all pods are updated and ready.
func (w *statefulSetPlanner) completeUpdate() {
	st, n := &w.step.status, int32(statefulSetReplicas(w.set))
	if st.UpdatedReplicas == n && st.ReadyReplicas == n && st.Replicas == n {
		st.CurrentReplicas, st.CurrentRevision = st.UpdatedReplicas, st.UpdateRevision
		w.completeRecreation()
	}
}
