package scheduler

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/kube/selectors"
)

type podSet = sets.Set[*assignedPod]

// podIndex indexes assigned pods by label, so that computing affinity and spread counts visits only the pods that may
// match.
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

// termKeys returns one index key for each of the pod's affinity terms. Each key is a label that the term's selector
// requires, regardless of namespace.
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
// direction. The namespace selectors in the pod's terms must already be resolved to names.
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
