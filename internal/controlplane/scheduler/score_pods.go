package scheduler

import (
	"math"
	"slices"

	v1 "k8s.io/api/core/v1"
)

// scoreTopologySpread prefers nodes whose topology domains have fewer matching pods. Constraints with more domains
// get a higher weight.
func scoreTopologySpread(p *placement, nodes []*node, scores []int64) bool {
	soft := p.class.preferred
	if len(soft) == 0 {
		return false
	}
	clear(scores)
	least, most := int64(math.MaxInt64), int64(0)
	weights := make([]float64, len(soft))
	for j := range soft {
		weights[j] = math.Log(float64(p.countDomains(&soft[j], nodes) + 2))
	}
	for i, n := range nodes {
		if !n.hasLabels(soft[0].requiredKeys) {
			scores[i] = ignored
			continue
		}
		sum := 0.0
		for j := range soft {
			if s := &soft[j]; s.pods.domainOf(n) != noDomain {
				sum += float64(s.pods.at(n))*weights[j] + float64(s.maxSkew-1)
			}
		}
		scores[i] = int64(math.Round(sum))
		least, most = min(least, scores[i]), max(most, scores[i])
	}
	invertCounts(scores, least, most)
	return true
}

// ignored is the placeholder score of a node that lacks a topology label required by the pod's constraints.
const ignored = -1

// countDomains returns the number of domains that the nodes are in. Nodes without the label form one more domain,
// except that every node is its own host.
func (p *placement) countDomains(s *spreadCounts, nodes []*node) (count int) {
	size := len(s.pods.domains) - noDomain
	seen := slices.Grow(p.cluster.scratch.seen[:0], size)[:size]
	p.cluster.scratch.seen = seen
	clear(seen)
	byHost := s.key == v1.LabelHostname
	for _, n := range nodes {
		if i := s.pods.domainOf(n) - noDomain; (byHost || !seen[i]) && n.hasLabels(s.requiredKeys) {
			seen[i] = true
			count++
		}
	}
	return count
}

// invertCounts turns counts of pods into scores: the smallest count gets maxScore.
func invertCounts(counts []int64, least, most int64) {
	for i := range counts {
		switch {
		case counts[i] == ignored:
			counts[i] = 0
		case most == 0:
			counts[i] = maxScore
		default:
			counts[i] = maxScore * (most + least - counts[i]) / most
		}
	}
}

// scorePodAffinity adds up the weights of matching affinity terms in the node's domains.
func scorePodAffinity(p *placement, nodes []*node, scores []int64) bool {
	if len(p.class.affinity) == 0 || p.class.profile.OwnAffinityOnly && len(p.pod.preferredAffinity) == 0 {
		return false
	}
	for i, n := range nodes {
		scores[i] = 0
		for j := range p.class.affinity {
			scores[i] += p.class.affinity[j].at(n)
		}
	}
	return normalizeRange(scores)
}

// normalizeRange scales scores so that the smallest becomes 0 and the largest maxScore. It returns false if all are
// equal.
func normalizeRange(scores []int64) bool {
	least, most := slices.Min(scores), slices.Max(scores)
	if most == least {
		return false
	}
	for i := range scores {
		scores[i] = int64(maxScore * (float64(scores[i]-least) / float64(most-least)))
	}
	return true
}
