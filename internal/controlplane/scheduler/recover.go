package scheduler

import (
	"errors"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/kube/informer"
	podspec "github.com/proa-project/proa/internal/kube/pods"
)

// component is the name that the scheduler uses in panic reports.
const component = "scheduler"

// change is a pending update to the cache and the queue for one object.
type change struct {
	object string
	apply  func()
}

func keyOf(pod *v1.Pod) string { return pod.Namespace + "/" + pod.Name }

// apply applies an update to the cache and the queue. If the update panics, apply rebuilds the cache, which may be
// inconsistent. The queue needs no repair, because its methods finish computing before they modify any state.
func (s *Scheduler) apply(c change) {
	if !contain.Do(component, c.object, c.apply) {
		s.rebuild()
	}
}

// evaluate runs a scheduling step that modifies only recomputable caches. If the step panics, evaluate clears those caches
// and returns an error.
func (s *Scheduler) evaluate(pod *podInfo, step func() error) error {
	err := contain.Run(component, keyOf(pod.Pod), step)
	if _, panicked := errors.AsType[*contain.PanicError](err); panicked {
		s.cluster.dropDerived()
	}
	return err
}

// commit runs the step that stores the outcome of an attempt. After a panic, the pod is retried with backoff.
func (s *Scheduler) commit(pod *podInfo, step func()) {
	if err := contain.Run(component, keyOf(pod.Pod), func() error { step(); return nil }); err != nil {
		delete(s.cluster.pods, pod.UID) // forget the pod if it was assumed, because its binding never started
		s.rebuild()
		s.retryAfterError(pod.Pod, err)
	}
}

// rebuild recreates the cache from the informers, skipping objects that cause a panic. Pending changes are later applied
// to the new cache, which converges to the correct state.
func (s *Scheduler) rebuild() {
	for skipped := sets.New[types.UID](); ; {
		if fresh, ok := s.refill(skipped); ok {
			s.cluster = fresh
			s.queue.ClusterChanged(AllFilters, nil)
			return
		}
	}
}

// refill builds a new cache from the informers, preserving assumed and nominated pods. If any object causes a panic,
// refill adds its UID to the skipped set and returns false.
func (s *Scheduler) refill(skipped sets.Set[types.UID]) (fresh *Cluster, ok bool) {
	fresh, ok = NewCluster(), true
	add := func(uid types.UID, object string, set func()) {
		if !skipped.Has(uid) && !contain.Do(component, object, set) {
			skipped.Insert(uid)
			ok = false
		}
	}
	// Listing an informer's cache never fails.
	namespaces, _ := informer.Namespaces(s.config.Informers).Lister().List(labels.Everything())
	nodes, _ := informer.Nodes(s.config.Informers).Lister().List(labels.Everything())
	pods, _ := informer.Pods(s.config.Informers).Lister().List(labels.Everything())
	for _, n := range namespaces {
		fresh.SetNamespace(n.Name, n.Labels)
	}
	for _, n := range nodes {
		add(n.UID, n.Name, func() { fresh.SetNode(n) })
	}
	for _, p := range pods {
		add(p.UID, keyOf(p), func() { fresh.restorePod(p, s.cluster) })
	}
	return fresh, ok
}

// restorePod adds a pod, carrying over its assumed or nominated node from the earlier cache.
func (c *Cluster) restorePod(pod *v1.Pod, earlier *Cluster) {
	nodeName, assumed := earlier.NodeOf(pod.UID)
	switch nominee := earlier.nominated[pod.UID]; {
	case pod.Spec.NodeName != "" || podspec.IsTerminal(pod):
		c.SetPod(pod)
	case assumed:
		c.Assume(newPodInfo(pod).withExtra(nodeName, earlier.pods[pod.UID].Status.ExtraNodeAllocatableResources), nodeName)
	case nominee != nil:
		c.Nominate(pod, nominee.node.name)
		c.SetVictims(pod.UID, nominee.victims)
		c.setNomineeExtra(pod, nominee.extra)
	}
}
