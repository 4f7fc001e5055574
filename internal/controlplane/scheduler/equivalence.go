package scheduler

import (
	"hash/maphash"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/controlplane/scheduler/profile"
)

// equivalenceClass caches the results shared by all pods that differ only in name and requests, such as the replicas of
// a workload. The results are computed for the first such pod and then updated incrementally as assigned pods change,
// so the cost of scheduling a pod does not depend on the number of pods in the cluster.
type equivalenceClass struct {
	profile        *profile.Profile
	pod            *podInfo // the first pod of the class, with namespace selectors resolved
	nodeAffinity   nodeaffinity.RequiredNodeAffinity
	preferredNodes *nodeaffinity.PreferredSchedulingTerms // nil if there are none
	nodeNames      sets.Set[string]                       // nodes that the pod's affinity selects by metadata.name; nil if unrestricted
	images         []string

	nodes        []nodeFacts // cached per-node results, indexed by node.index
	avoidsTaints bool        // true if any evaluated node has a PreferNoSchedule taint that the pod does not tolerate
	required     constraintCounts
	preferred    []spreadCounts
	affinity     affinityScores
}

// constraintCounts holds the per-domain pod counts for required topology spread and inter-pod affinity.
type constraintCounts struct {
	spread   []spreadCounts
	affinity interPodAffinity
}

func (c constraintCounts) clone() constraintCounts {
	return constraintCounts{cloneSpreadCounts(c.spread), c.affinity.clone()}
}

// nodeFacts caches an equivalence class's filter and score inputs for one node. The values do not
// depend on the node's pods.
type nodeFacts struct {
	known           bool // false until the facts are computed
	rejection       rejection
	matchesAffinity bool
	toleratesTaints bool
	avoidedTaints   int32 // PreferNoSchedule taints that the pod does not tolerate
	preference      int64 // sum of the weights of matching preferred node affinity terms
}

// maxClasses limits the memory for equivalence classes, each of which needs about 30 bytes per node.
const maxClasses = 256

var hashSeed = maphash.MakeSeed()

// hashOf returns a hash that is equal for pods of the same equivalence class.
func hashOf(pod *v1.Pod) uint64 {
	hash := maphash.String(hashSeed, pod.Namespace)
	for key, value := range pod.Labels { // sum the hashes, because map iteration order is random
		hash += maphash.String(hashSeed, key) ^ 3*maphash.String(hashSeed, value)
	}
	for key, value := range pod.Spec.NodeSelector {
		hash += maphash.String(hashSeed, key) ^ 5*maphash.String(hashSeed, value)
	}
	return hash
}

func controllerOf(pod *v1.Pod) types.UID {
	if ref := metav1.GetControllerOfNoCopy(pod); ref != nil {
		return ref.UID
	}
	return ""
}

// areEquivalent reports whether two pods belong to the same equivalence class, and so can share cached scheduling
// results.
func areEquivalent(a, b *v1.Pod) bool {
	return a.Namespace == b.Namespace && maps.Equal(a.Labels, b.Labels) && controllerOf(a) == controllerOf(b) &&
		maps.Equal(a.Spec.NodeSelector, b.Spec.NodeSelector) &&
		slices.EqualFunc(a.Spec.Tolerations, b.Spec.Tolerations, equalTolerations) &&
		slices.EqualFunc(a.Spec.Containers, b.Spec.Containers, equalImages) &&
		slices.EqualFunc(a.Spec.InitContainers, b.Spec.InitContainers, equalImages) &&
		slices.EqualFunc(a.Spec.Volumes, b.Spec.Volumes, func(a, b v1.Volume) bool { return ptr.Equal(a.Image, b.Image) }) &&
		equalOrNil(a.Spec.Affinity, b.Spec.Affinity) &&
		(len(a.Spec.TopologySpreadConstraints)+len(b.Spec.TopologySpreadConstraints) == 0 ||
			equality.Semantic.DeepEqual(a.Spec.TopologySpreadConstraints, b.Spec.TopologySpreadConstraints))
}

func equalTolerations(a, b v1.Toleration) bool {
	a.TolerationSeconds, b.TolerationSeconds = nil, nil // ignore tolerationSeconds, which affects only eviction
	return a == b
}

func equalImages(a, b v1.Container) bool { return a.Image == b.Image }

func equalOrNil(a, b *v1.Affinity) bool {
	return a == b || a != nil && b != nil && equality.Semantic.DeepEqual(a, b)
}

// classOf returns the equivalence class of a pod.
func (c *Cluster) classOf(r PodRequest) *equivalenceClass {
	hash := hashOf(r.Pod)
	if class, ok := c.classes[hash]; ok && class.profile == r.profile() && areEquivalent(class.pod.Pod, r.Pod) {
		return class
	}
	if len(c.topologies) > maxTopologies {
		c.dropDerived()
	}
	class, final := c.newClass(r)
	if !final {
		return class
	}
	if len(c.classes) >= maxClasses {
		for old := range c.classes { // evict a random entry
			delete(c.classes, old)
			break
		}
	}
	c.classes[hash] = class
	return class
}

// newClass builds a pod's equivalence class by evaluating the pod against the whole cluster. The boolean reports
// whether the class may be cached for other pods.
func (c *Cluster) newClass(r PodRequest) (class *equivalenceClass, final bool) {
	class = &equivalenceClass{pod: newPodInfo(r.Pod), nodeAffinity: nodeaffinity.GetRequiredNodeAffinity(r.Pod), nodeNames: requiredNodeNames(r.Pod), images: imageNames(r.Pod)}
	class.profile = r.profile()
	if !class.profile.Filters["NodeAffinity"] {
		class.nodeNames = nil
	}
	class.pod.resolve(c.namespaces)
	if a := r.Pod.Spec.Affinity; a != nil && a.NodeAffinity != nil && len(a.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution) > 0 {
		// Terms that cannot be parsed are ignored.
		class.preferredNodes, _ = nodeaffinity.NewPreferredSchedulingTerms(a.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution)
	}
	selector, final := r.defaultSelector()
	class.required = constraintCounts{c.newSpreadCounts(class, class.constraints(selector, v1.DoNotSchedule)), c.newInterPodAffinity(class.pod)}
	class.preferred = c.newSpreadCounts(class, class.constraints(selector, v1.ScheduleAnyway))
	for i := range class.required.spread {
		class.required.spread[i].countNodes(class, c.existingNodes())
	}
	for p := range c.podsRelatedByAffinity(class.pod) {
		class.required.affinity.count(c, class.pod, p.podInfo, p.node, 1)
		class.affinity.count(c, class, p.podInfo, p.node, 1)
	}
	return class, final
}

// count updates the spread and affinity counts of the equivalence class when a pod is added to a node (change = 1) or
// removed from it (change = -1).
func (e *equivalenceClass) count(c *Cluster, p *podInfo, n *node, change int64) {
	e.required.count(c, e, p, n, change)
	for i := range e.preferred {
		e.preferred[i].count(e, p, n, change)
	}
	e.affinity.count(c, e, p, n, change)
}

func (r *constraintCounts) count(c *Cluster, class *equivalenceClass, p *podInfo, n *node, change int64) {
	for i := range r.spread {
		r.spread[i].count(class, p, n, change)
	}
	r.affinity.count(c, class.pod, p, n, change)
}

// factsOf returns the cached filter and score inputs for an existing node, computing them on first use. They never go
// stale, because a relevant node change discards the whole equivalence class.
func (e *equivalenceClass) factsOf(n *node) *nodeFacts {
	if n.index < len(e.nodes) && e.nodes[n.index].known {
		return &e.nodes[n.index]
	}
	return e.computeFacts(n)
}

func (e *equivalenceClass) computeFacts(n *node) *nodeFacts {
	if n.index >= len(e.nodes) {
		e.nodes = append(e.nodes, make([]nodeFacts, n.index+1-len(e.nodes))...)
	}
	f := &e.nodes[n.index]
	matches, err := e.nodeAffinity.Match(n.object)
	*f = nodeFacts{known: true, matchesAffinity: matches && err == nil, toleratesTaints: !hasUntoleratedTaint(e.pod.Pod, n.object)}
	f.rejection = e.rejectionBy(n, f)
	for i := range n.object.Spec.Taints {
		if t := &n.object.Spec.Taints[i]; t.Effect == v1.TaintEffectPreferNoSchedule && !tolerates(e.pod.Pod, t) {
			f.avoidedTaints++
			e.avoidsTaints = true
		}
	}
	if e.preferredNodes != nil {
		f.preference = e.preferredNodes.Score(n.object)
	}
	if added := e.profile.PreferredNodes; added != nil {
		f.preference += added.Score(n.object)
	}
	return f
}
