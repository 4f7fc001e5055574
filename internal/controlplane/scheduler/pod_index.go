package scheduler

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/kube/selectors"
)

type podSet = sets.Set[*assignedPod]

// podIndex finds assigned pods by labels, so that a new equivalence class is compared only with the pods that may
// affect it.
type podIndex map[string]podSet

func (x podIndex) add(p *assignedPod, keys []string) {
	for _, key := range keys {
		if x[key] == nil {
			x[key] = podSet{}
		}
		x[key].Insert(p)
	}
}

func (x podIndex) remove(p *assignedPod, keys []string) {
	for _, key := range keys {
		if len(x[key].Delete(p)) == 0 {
			delete(x, key)
		}
	}
}

// termKeys returns one index key for each of the pod's affinity terms. The key is a label that the term requires, and
// has no namespace scope.
func termKeys(p *podInfo) (keys []string) {
	for _, t := range p.terms() {
		keys = append(keys, selectors.Key("", t.selector))
	}
	return keys
}

// terms returns the pod's affinity terms of all kinds.
func (p *podInfo) terms() []affinityTerm {
	all := slices.Concat(p.requiredAffinity, p.requiredAntiAffinity)
	for _, t := range p.preferredAffinity {
		all = append(all, t.affinityTerm)
	}
	return all
}

// podsThatMayMatch returns a superset of the pods in a namespace that match selector. Callers must not modify it.
func (c *Cluster) podsThatMayMatch(namespace string, selector labels.Selector) podSet {
	fewest := c.podsByLabel[namespace]
	for _, key := range selectors.RequiredKeys(namespace, selector) {
		if labeled := c.podsByLabel[key]; len(labeled) < len(fewest) {
			fewest = labeled
		}
	}
	return fewest
}

// podsRelatedByAffinity returns a superset of the pods that have an affinity relationship with the given pod, in either
// direction. The pod's terms must be resolved (see podInfo.resolve).
func (c *Cluster) podsRelatedByAffinity(pod *podInfo) podSet {
	related := podSet{}
	for _, t := range pod.terms() {
		for namespace := range t.namespaces {
			maps.Copy(related, c.podsThatMayMatch(namespace, t.selector))
		}
	}
	for _, key := range selectors.LabelKeys("", pod.Labels) {
		maps.Copy(related, c.podsByTerm[key])
	}
	return related
}
