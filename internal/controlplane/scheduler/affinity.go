package scheduler

import (
	v1 "k8s.io/api/core/v1"
)

// interPodAffinity holds per-domain pod counts for checking required (anti-)affinity. It covers the terms of both the
// incoming pod and the existing pods.
type interPodAffinity struct {
	// matchAffinity counts, per topology domain, the existing pods that match all of the incoming pod's affinity terms.
	// It has one entry for each term's topology key.
	matchAffinity     []domainCounts
	matches           int64          // total of matchAffinity; 0 if no pod in the cluster matches
	matchAntiAffinity []domainCounts // one per anti-affinity term: existing pods that match it
	// existingAntiAffinity counts, per topology domain, how many anti-affinity terms of existing pods select the
	// incoming pod. It has one entry for each topology key.
	existingAntiAffinity []domainCounts
}

func (a interPodAffinity) clone() interPodAffinity {
	a.matchAffinity, a.matchAntiAffinity, a.existingAntiAffinity = cloneCounts(a.matchAffinity), cloneCounts(a.matchAntiAffinity), cloneCounts(a.existingAntiAffinity)
	return a
}

var (
	reasonExistingAntiAffinity = []Reason{{"node(s) didn't satisfy existing pods anti-affinity rules", true, InterPodAffinity}}
	reasonAffinity             = []Reason{{"node(s) didn't match pod affinity rules", false, InterPodAffinity}}
	reasonAntiAffinity         = []Reason{{"node(s) didn't match pod anti-affinity rules", true, InterPodAffinity}}
)

// newInterPodAffinity returns empty per-domain counters for each required affinity and anti-affinity term of a pod.
func (c *Cluster) newInterPodAffinity(pod *podInfo) (a interPodAffinity) {
	for i := range pod.requiredAffinity {
		a.matchAffinity = append(a.matchAffinity, domainCounts{topology: c.topology(pod.requiredAffinity[i].topologyKey)})
	}
	for i := range pod.requiredAntiAffinity {
		a.matchAntiAffinity = append(a.matchAntiAffinity, domainCounts{topology: c.topology(pod.requiredAntiAffinity[i].topologyKey)})
	}
	return a
}

// count updates all counts when another pod is added to node n (change = 1) or removed from it (change = -1).
func (a *interPodAffinity) count(c *Cluster, pod, other *podInfo, n *node, change int64) {
	a.countExisting(c, pod, other, n, change)
	a.countAffinity(pod, other, n, change)
	a.countAntiAffinity(pod, other, n, change)
}

func (a *interPodAffinity) countExisting(c *Cluster, pod, other *podInfo, n *node, change int64) {
	for i := range other.requiredAntiAffinity {
		if t := &other.requiredAntiAffinity[i]; t.matches(pod.Pod, c.namespaces[pod.Namespace]) {
			var counts *domainCounts
			a.existingAntiAffinity, counts = c.countsFor(a.existingAntiAffinity, t.topologyKey)
			counts.add(n, change)
		}
	}
}

func (a *interPodAffinity) countAffinity(pod, other *podInfo, n *node, change int64) {
	if len(pod.requiredAffinity) == 0 || !matchesAll(pod.requiredAffinity, other.Pod) {
		return
	}
	for i := range a.matchAffinity {
		if a.matchAffinity[i].add(n, change) {
			a.matches += change
		}
	}
}

func (a *interPodAffinity) countAntiAffinity(pod, other *podInfo, n *node, change int64) {
	for i := range pod.requiredAntiAffinity {
		if pod.requiredAntiAffinity[i].matches(other.Pod, nil) {
			a.matchAntiAffinity[i].add(n, change)
		}
	}
}

func matchesAll(terms []affinityTerm, pod *v1.Pod) bool {
	for i := range terms {
		if !terms[i].matches(pod, nil) {
			return false
		}
	}
	return true
}

func filterPodAffinity(p *placement, n *node) []Reason {
	if !p.satisfiesAffinity(n) {
		return reasonAffinity
	}
	a := &p.required.affinity
	for i := range a.matchAntiAffinity {
		if a.matchAntiAffinity[i].at(n) > 0 {
			return reasonAntiAffinity
		}
	}
	for i := range a.existingAntiAffinity {
		if a.existingAntiAffinity[i].at(n) > 0 {
			return reasonExistingAntiAffinity
		}
	}
	return nil
}

// satisfiesAffinity reports whether every required affinity term has a matching pod in the node's domain. If no pod
// in the cluster matches, a pod that matches its own terms may go anywhere: otherwise the first pod of a group could
// never be scheduled.
func (p *placement) satisfiesAffinity(n *node) bool {
	a, satisfied := &p.required.affinity, true
	for i := range a.matchAffinity {
		if a.matchAffinity[i].domainOf(n) == noDomain {
			return false
		}
		satisfied = satisfied && a.matchAffinity[i].at(n) > 0
	}
	return satisfied || a.matches == 0 && matchesAll(p.class.pod.requiredAffinity, p.pod.Pod)
}

// affinityScores holds, for each topology key, the per-domain sum of the weights of matching pod affinity terms.
type affinityScores []domainCounts

func (s *affinityScores) add(c *Cluster, t *affinityTerm, weight int64, n *node) {
	var counts *domainCounts
	*s, counts = c.countsFor(*s, t.topologyKey)
	counts.add(n, weight)
}

// count updates the scores when another pod is added to node n (change = 1) or removed from it (change = -1). It applies the
// incoming pod's preferred terms to the other pod, and the other pod's terms to the incoming pod.
func (s *affinityScores) count(c *Cluster, class *equivalenceClass, other *podInfo, n *node, change int64) {
	s.countPreferred(c, class.pod, other, n, change)
	s.countExisting(c, class, other, n, change)
}

func (s *affinityScores) countPreferred(c *Cluster, pod, other *podInfo, n *node, change int64) {
	for i := range pod.preferredAffinity {
		if t := &pod.preferredAffinity[i]; t.matches(other.Pod, nil) {
			s.add(c, &t.affinityTerm, change*t.weight, n)
		}
	}
}

func (s *affinityScores) countExisting(c *Cluster, class *equivalenceClass, other *podInfo, n *node, change int64) {
	if len(other.requiredAffinity)+len(other.preferredAffinity) == 0 {
		return
	}
	pod, namespace := class.pod, c.namespaces[class.pod.Namespace]
	for i := range other.requiredAffinity {
		if t := &other.requiredAffinity[i]; t.matches(pod.Pod, namespace) {
			s.add(c, t, change*class.profile.HardAffinityWeight, n)
		}
	}
	for i := range other.preferredAffinity {
		if t := &other.preferredAffinity[i]; t.matches(pod.Pod, namespace) {
			s.add(c, &t.affinityTerm, change*t.weight, n)
		}
	}
}
