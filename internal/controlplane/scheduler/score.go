package scheduler

import (
	"slices"

	v1 "k8s.io/api/core/v1"
)

// maxScore is the best score a node can get from one scorer.
const maxScore = 100

// scorer sets the score of each node to a value between 0 and maxScore. It returns false if it does not apply to the
// pod, or if all nodes are equal.
type scorer struct {
	plugin string
	score  func(p *placement, nodes []*node, scores []int64) bool
}

// scorers lists all scores but those of scoreResources. The pod's profile has their weights.
var scorers = []scorer{
	{"TaintToleration", scoreTaints},
	{"NodeAffinity", scoreNodeAffinity},
	{"PodTopologySpread", scoreTopologySpread},
	{"InterPodAffinity", scorePodAffinity},
	{"ImageLocality", scoreImageLocality},
	{"VolumeBinding", scoreVolumes},
	{"DynamicResources", scoreDevices},
}

// bestNode returns the feasible node with the highest weighted score. Ties go to the first.
func (p *placement) bestNode(nodes []*node) *node {
	if len(nodes) == 1 {
		return nodes[0]
	}
	total, scores := p.cluster.scratch.scores(len(nodes))
	scoreResources(p, nodes, total)
	for _, s := range scorers {
		weight := p.class.profile.Weights[s.plugin]
		if weight == 0 || !s.score(p, nodes, scores) {
			continue
		}
		for i, score := range scores {
			total[i] += weight * score
		}
	}
	top := 0
	for i := range total {
		if total[i] > total[top] {
			top = i
		}
	}
	return nodes[top]
}

// scratch holds buffers that are reused across scheduling attempts.
type scratch struct {
	feasible      []*node
	reasons       [][]Reason // rejection reasons, indexed by node.position
	total, single []int64
	seen          []bool
	scored        *scoredRequests // of the last pod that was scored
}

func (s *scratch) scores(n int) (total, single []int64) {
	s.total, s.single = slices.Grow(s.total[:0], n)[:n], slices.Grow(s.single[:0], n)[:n]
	return s.total, s.single
}

// normalize scales scores to the range 0 to maxScore. If reverse is true, it also inverts them, so that the largest
// becomes 0. It returns false if all scores are 0.
func normalize(scores []int64, reverse bool) bool {
	most := slices.Max(scores)
	if most <= 0 {
		return false
	}
	for i, score := range scores {
		if scores[i] = score * maxScore / most; reverse {
			scores[i] = maxScore - scores[i]
		}
	}
	return true
}

// scoreTaints prefers nodes with fewer PreferNoSchedule taints that the pod does not tolerate.
func scoreTaints(p *placement, nodes []*node, scores []int64) bool {
	if !p.class.avoidsTaints {
		return false
	}
	for i, n := range nodes {
		scores[i] = int64(p.class.factsOf(n).avoidedTaints)
	}
	return normalize(scores, true)
}

func scoreNodeAffinity(p *placement, nodes []*node, scores []int64) bool {
	if p.class.preferredNodes == nil && p.class.profile.PreferredNodes == nil {
		return false
	}
	for i, n := range nodes {
		scores[i] = p.class.factsOf(n).preference
	}
	return normalize(scores, false)
}

// The image locality score clamps the total size of a pod's n images to the range [minImageSize, n*maxImageSize] bytes.
const (
	minImageSize = 23 << 20
	maxImageSize = 1000 << 20
)

// scoreImageLocality prefers nodes that already have the pod's images. An image that is on few nodes is weighted less,
// so that its pods do not all pile up on those nodes.
func scoreImageLocality(p *placement, nodes []*node, scores []int64) bool {
	images, c := p.class.images, p.cluster
	most := int64(maxImageSize) * int64(len(images))
	if most <= minImageSize || !slices.ContainsFunc(images, func(name string) bool { return c.imageNodes[name] > 0 }) {
		return false
	}
	total := len(c.existingNodes())
	for i, n := range nodes {
		var sum int64
		for _, name := range images {
			if size, ok := n.images[name]; ok {
				sum += int64(float64(size) * float64(c.imageNodes[name]) / float64(total))
			}
		}
		scores[i] = maxScore * (min(max(sum, minImageSize), most) - minImageSize) / (most - minImageSize)
	}
	return true
}

func scoreVolumes(p *placement, nodes []*node, scores []int64) bool {
	return scoreClaims(p, nodes, scores, VolumeScorer.ScoreVolumes)
}

func scoreDevices(p *placement, nodes []*node, scores []int64) bool {
	return scoreClaims(p, nodes, scores, DeviceScorer.ScoreDevices) && normalize(scores, false)
}

// scoreClaims scores the nodes by the pod's volume or device claims. It uses the first PodClaims that implements the
// scorer interface S, and returns false if none does.
func scoreClaims[S any](p *placement, nodes []*node, scores []int64, score func(S, *v1.Node) int64) bool {
	for _, claims := range p.request.Claims {
		if s, ok := claims.(S); ok {
			for i, n := range nodes {
				scores[i] = score(s, n.object)
			}
			return true
		}
	}
	return false
}

func imageNames(pod *v1.Pod) (names []string) {
	for _, containers := range [][]v1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			names = append(names, normalizedImageName(containers[i].Image))
		}
	}
	for _, v := range pod.Spec.Volumes {
		if v.Image != nil {
			names = append(names, normalizedImageName(v.Image.Reference))
		}
	}
	return names
}
