package scheduler

import (
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/controlplane/scheduler/profile"
)

// PodRequest is a pod to schedule, with the constraints derived from other objects.
type PodRequest struct {
	Pod     *v1.Pod
	Profile *profile.Profile // nil means the default profile
	// DefaultSelector returns the selector for the default spread constraints, built from the pod's Services and
	// controller, or nil if it has neither. The boolean is false if one of those objects is not in the cache yet. If
	// DefaultSelector is nil, no default constraints apply.
	DefaultSelector func() (selector labels.Selector, final bool)
	// Claims restrict the nodes on which the pod can run.
	Claims []PodClaims
	info   *podInfo // derived from Pod; nil if not computed yet
}

var defaultProfiles = sync.OnceValue(profile.Default)

func (r PodRequest) profile() *profile.Profile {
	if r.Profile == nil {
		return defaultProfiles().ByName[Name]
	}
	return r.Profile
}

func (r PodRequest) defaultSelector() (selector labels.Selector, final bool) {
	if r.DefaultSelector == nil {
		return nil, true
	}
	return r.DefaultSelector()
}

// isProvidedByClaims reports whether devices can meet the pod's request for an extended resource.
func (r PodRequest) isProvidedByClaims(resource v1.ResourceName) bool {
	provider := r.resourceProvider()
	return provider != nil && provider.ProvidesExtendedResource(resource)
}

// resourceProvider returns the pod's claims that may provide extended resources, or nil if it has none.
func (r PodRequest) resourceProvider() ExtendedResourceProvider {
	for _, c := range r.Claims {
		if provider, ok := c.(ExtendedResourceProvider); ok {
			return provider
		}
	}
	return nil
}

// devices returns the pod's device claims, or nil if it has none.
func (r PodRequest) devices() DeviceAllocator {
	for _, c := range r.Claims {
		if d, ok := c.(DeviceAllocator); ok {
			return d
		}
	}
	return nil
}

// placement holds the state for evaluating one PodRequest against the cluster.
type placement struct {
	cluster *Cluster
	class   *equivalenceClass
	// Spread and affinity counts, shared with equivalent pods; a simulation uses a private copy.
	required *constraintCounts
	pod      *podInfo
	request  PodRequest
	volumes  volumeConflicts
	filters  []filter

	features         []string // features that the node must declare
	conflictingDisks sets.Set[disk]

	simulation *simulation // reused by each call to simulate, to avoid allocations
}

func (c *Cluster) newPlacement(r PodRequest) *placement {
	if r.info == nil {
		r.info = newPodInfo(r.Pod)
	}
	class := c.classOf(r)
	p := &placement{cluster: c, class: class, required: &class.required, pod: r.info, request: r, volumes: c.newVolumeConflicts(r.Claims)}
	p.features, p.conflictingDisks = requiredFeatures(r.Pod), conflictingDisks(r.Pod)
	p.filters = p.applicableFilters()
	return p
}

// resolve replaces the terms' namespace selectors by the names of the selected namespaces, so that terms can be matched
// without the labels of other pods' namespaces.
func (p *podInfo) resolve(namespaces map[string]labels.Set) {
	for i := range p.requiredAffinity {
		p.requiredAffinity[i].resolve(namespaces)
	}
	for i := range p.requiredAntiAffinity {
		p.requiredAntiAffinity[i].resolve(namespaces)
	}
	for i := range p.preferredAffinity {
		p.preferredAffinity[i].resolve(namespaces)
	}
}

func (t *affinityTerm) resolve(namespaces map[string]labels.Set) {
	for name, set := range namespaces {
		if t.namespaceSelector.Matches(set) {
			t.namespaces.Insert(name)
		}
	}
	t.namespaceSelector = labels.Nothing()
}

// requiredNodeNames returns the nodes that the pod's required affinity selects by metadata.name, as with DaemonSet
// pods. It returns nil if any term does not restrict the name.
func requiredNodeNames(pod *v1.Pod) sets.Set[string] {
	if pod.Spec.Affinity == nil || pod.Spec.Affinity.NodeAffinity == nil || pod.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return nil
	}
	var names sets.Set[string]
	for _, t := range pod.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms {
		var ofTerm sets.Set[string]
		for _, f := range t.MatchFields {
			if f.Key != "metadata.name" || f.Operator != v1.NodeSelectorOpIn {
				continue
			}
			if named := sets.New(f.Values...); ofTerm == nil {
				ofTerm = named
			} else {
				ofTerm = ofTerm.Intersection(named)
			}
		}
		if ofTerm == nil {
			return nil
		}
		names = names.Union(ofTerm)
	}
	return names
}

// simulation evaluates a pod against a copy of one node, so that other pods can be added or removed without changing
// the cache.
type simulation struct {
	placement
	node   node
	counts constraintCounts // the simulation's private copy of the spread and affinity counts
}

// simulate returns a simulation of a node. It is valid until the next call, which reuses its memory.
func (p *placement) simulate(n *node) *simulation {
	if p.simulation == nil {
		p.simulation = &simulation{}
	}
	s, nested := p.simulation, p.simulation.simulation
	s.placement, s.counts = *p, p.required.clone()
	s.simulation, s.required = nested, &s.counts
	s.node.copyFrom(n)
	return s
}

func (s *simulation) add(p *podInfo) {
	s.node.addPod(p)
	s.required.count(s.cluster, s.class, p, &s.node, 1)
	s.volumes.count(p, 1)
}

func (s *simulation) remove(p *podInfo) {
	s.node.removePod(p)
	s.required.count(s.cluster, s.class, p, &s.node, -1)
	s.volumes.count(p, -1)
}
