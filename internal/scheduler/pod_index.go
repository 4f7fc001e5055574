package scheduler

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/kit/selectors"
)

// labelKey is a label in a namespace. Without a name it stands for all labels.
type labelKey struct{ namespace, name, value string }

type podSet = sets.Set[*assignedPod]

// podIndex finds assigned pods by labels, so that a new equivalence class is compared only with the pods that may concern it.
type podIndex map[labelKey]podSet

func (x podIndex) add(p *assignedPod, keys []labelKey) {
	for _, key := range keys {
		if x[key] == nil {
			x[key] = podSet{}
		}
		x[key].Insert(p)
	}
}

func (x podIndex) remove(p *assignedPod, keys []labelKey) {
	for _, key := range keys {
		if len(x[key].Delete(p)) == 0 {
			delete(x, key)
		}
	}
}

// labelKeys returns a key for each label, and the one for all labels.
func labelKeys(namespace string, set map[string]string) []labelKey {
	keys := append(make([]labelKey, 0, len(set)+1), labelKey{namespace: namespace})
	for name, value := range set {
		keys = append(keys, labelKey{namespace, name, value})
	}
	return keys
}

// termKeys returns for each of a pod's affinity terms a label that it requires, without a namespace.
func termKeys(p *podInfo) (keys []labelKey) {
	for _, t := range p.terms() {
		var key labelKey
		for name, value := range selectors.ExactLabels(t.selector) {
			key = labelKey{name: name, value: value}
		}
		keys = append(keys, key)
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

// podsThatMayMatch returns a set that has all pods of a namespace that match a selector. It must not be changed.
func (c *Cluster) podsThatMayMatch(namespace string, selector labels.Selector) podSet {
	fewest := c.podsByLabel[labelKey{namespace: namespace}]
	for name, value := range selectors.ExactLabels(selector) {
		if labeled := c.podsByLabel[labelKey{namespace, name, value}]; len(labeled) < len(fewest) {
			fewest = labeled
		}
	}
	return fewest
}

// podsRelatedByAffinity returns a set that has all pods that a term of the given pod selects, and all with a term that selects
// it. The pod's terms must be resolved (see podInfo.resolve).
func (c *Cluster) podsRelatedByAffinity(pod *podInfo) podSet {
	related := podSet{}
	for _, t := range pod.terms() {
		for namespace := range t.namespaces {
			maps.Copy(related, c.podsThatMayMatch(namespace, t.selector))
		}
	}
	for _, key := range labelKeys("", pod.Labels) {
		maps.Copy(related, c.podsByTerm[key])
	}
	return related
}
