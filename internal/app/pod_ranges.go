package app

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/proa-project/proa/internal/controlplane/controllers/noderange"
	"github.com/proa-project/proa/internal/network/podnet"
	"github.com/proa-project/proa/internal/node/register"
)

// choosePodRanges gives the node of a new cluster enough addresses for its pods.
func (s *server) choosePodRanges() {
	if s.cluster.Pods.IsValid() || s.ranBefore() {
		return
	}
	var pods []netip.Prefix
	for _, r := range s.cluster.Ranges.Clusters() {
		pods = append(pods, netip.PrefixFrom(r.Addr(), podnet.NodeBits(r, s.settings.Register.Pods.Max)))
	}
	s.cluster.setPodRanges(pods) // identify saves them
}

// podsAnnotation tells the server how many pods this node needs addresses for.
func (s *server) podsAnnotation() map[string]string {
	if s.settings.Register.Pods.Max == 0 {
		return nil
	}
	return map[string]string{noderange.PodsAnnotation: strconv.Itoa(s.settings.Register.Pods.Max)}
}

// ownsPodAddresses is false if CNI plugins or an external runtime give pods their addresses.
func (s *server) ownsPodAddresses() bool {
	return s.config.CNI.ConfDir == "" && s.config.CRISocket == ""
}

// podsWithin returns what the node says of its pods, which have these ranges of addresses.
func (s *server) podsWithin(ranges []netip.Prefix) register.Pods {
	pods := register.Pods{Max: s.settings.Register.Pods.Max, CIDRs: toStrings(ranges)}
	if s.ownsPodAddresses() {
		for _, r := range ranges {
			pods.Max = min(pods.Max, podnet.PodsIn(r))
		}
	}
	return pods
}

// growPodRanges takes over larger ranges of pod addresses. The plugins of a CNI network, some of which have put
// the old one into the kernel, keep it.
func (p *nodeAgent) growPodRanges(ranges []netip.Prefix) error {
	if !p.ownsPodAddresses() {
		return nil
	}
	p.savingCluster.Lock()
	defer p.savingCluster.Unlock()
	c, err := readCluster(p.layout.Cluster())
	if err != nil {
		return err
	}
	c.setPodRanges(ranges)
	if err := c.save(p.layout.Cluster()); err != nil {
		return err
	}
	if err := p.network.Grow(ranges); err != nil {
		return err
	}
	p.registrar.SetPods(p.podsWithin(ranges))
	return nil
}

// podLimit returns why this node takes fewer pods than the user wants; nil if it takes them all.
func (s *server) podLimit() error {
	s.mu.Lock()
	nodes := s.nodes
	s.mu.Unlock()
	if nodes == nil || !s.ownsPodAddresses() {
		return nil
	}
	self, err := nodes.Get(s.cluster.Node)
	if err != nil {
		return nil
	}
	own, err := parseRanges(self.Spec.PodCIDRs)
	wanted := s.settings.Register.Pods.Max
	if err != nil || s.podsWithin(own).Max == wanted {
		return nil
	}
	all, err := nodes.List(labels.Everything())
	if err != nil {
		return nil
	}
	taken := noderange.RangesOf(all)
	for i, f := range s.nodeRanges() {
		if podnet.PodsIn(own[i]) >= wanted || f.Grown(own[i], wanted, taken) != own[i] {
			continue
		}
		return fmt.Errorf("takes %d pods instead of %d: its range of addresses, %s, can't grow. %s",
			podnet.PodsIn(own[i]), wanted, own[i], s.moreAddresses(own[i], netip.PrefixFrom(own[i].Addr(), f.Bits(wanted)), all))
	}
	return nil
}

// moreAddresses returns what the user can do to replace the node's range by a larger one.
func (s *server) moreAddresses(own, wanted netip.Prefix, nodes []*v1.Node) string {
	if s.cluster.Server != "" || s.cluster.Joined != "" {
		return "It gets a larger one when this machine leaves the cluster (`proa down --purge`) and joins it again"
	}
	var neighbours []string
	for _, n := range nodes {
		if n.Name != s.cluster.Node && slices.ContainsFunc(noderange.RangesOf([]*v1.Node{n}), wanted.Overlaps) {
			neighbours = append(neighbours, n.Name)
		}
	}
	if len(neighbours) == 0 {
		return fmt.Sprintf("The cluster's range, %s, is too small", podnet.InFamily(s.cluster.Ranges.Clusters(), own.Addr()))
	}
	return fmt.Sprintf("It can when these nodes have left the cluster (`proa down --purge` there) and joined it again: %s", strings.Join(neighbours, ", "))
}
