package podnet

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/config/cidrs"
	"github.com/proa-project/proa/internal/kube/nodemeta"
)

// claims validates what other nodes publish about themselves. A node writes its own Node object, so every field is
// untrusted: a bad value may isolate that node, but must not redirect or disrupt any other node's traffic.
type claims struct {
	self    string
	local   bool           // this node is a local node
	own     []netip.Prefix // this node's pod ranges
	cluster cidrs.Ranges
	addrs   HostAddrs
	routed  map[string]Peer // the peers accepted by the previous validation
}

// peers validates the nodes and returns the accepted peers and the rejection reasons, keyed by node name. If two nodes
// claim the same pod CIDR or WireGuard key, a node that was already accepted with the same values wins; otherwise the
// older Node wins.
func (c claims) peers(nodes []*v1.Node) (accepted map[string]Peer, rejected map[string]error) {
	accepted, rejected = map[string]Peer{}, map[string]error{}
	var candidates []*v1.Node
	claimed := map[string]Peer{}
	for _, n := range nodes {
		switch p, err := c.peerOf(n); {
		case err != nil:
			rejected[n.Name] = err
		case p.Machine.IsValid():
			candidates, claimed[n.Name] = append(candidates, n), p
		}
	}
	rank := func(n *v1.Node) int {
		if c.routed[n.Name] == claimed[n.Name] {
			return 0
		}
		return 1
	}
	slices.SortFunc(candidates, func(a, b *v1.Node) int {
		return cmp.Or(rank(a)-rank(b), a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
	})
	var taken disjoint
	for _, p := range c.own {
		taken.add(p)
	}
	keys, ipv4 := map[wgtypes.Key]bool{}, c.usesIPv4(candidates, claimed)
	for _, n := range candidates {
		p := claimed[n.Name]
		switch {
		case p.Machine.Is4() != ipv4:
			rejected[n.Name] = fmt.Errorf("host address %s is not of the IP family that the other nodes use", p.Machine)
			continue
		case slices.ContainsFunc(p.Ranges(), taken.overlaps):
			rejected[n.Name] = fmt.Errorf("pod CIDR %s overlaps that of another node", cidrs.Join(p.Ranges()))
			continue
		}
		for _, pods := range p.Ranges() {
			taken.add(pods)
		}
		if keys[p.Key] {
			p.Key = wgtypes.Key{}
		}
		accepted[n.Name], keys[p.Key] = p, true
	}
	return accepted, rejected
}

// usesIPv4 reports whether the tunnel runs over IPv4. The tunnel uses this host's IP family if any peer shares that
// family, and otherwise the first peer's family.
func (c claims) usesIPv4(candidates []*v1.Node, claimed map[string]Peer) bool {
	own := c.addrs.Own
	if own.IsValid() && slices.ContainsFunc(candidates, func(n *v1.Node) bool { return claimed[n.Name].Machine.Is4() == own.Is4() }) {
		return own.Is4()
	}
	return len(candidates) == 0 || claimed[candidates[0].Name].Machine.Is4()
}

// peerOf converts a Node to a Peer. It returns an invalid Peer for the local node, and for a node that has no pod CIDR
// or host address yet. A node without nodemeta.MachineAddress is assumed to run on the control plane's host.
func (c claims) peerOf(n *v1.Node) (Peer, error) {
	if n.Name == c.self || len(n.Spec.PodCIDRs) == 0 {
		return Peer{}, nil
	}
	pods, err := podCIDRsOf(n, c.cluster)
	if err != nil {
		return Peer{}, err
	}
	p := Peer{Pods: pods[0], Machine: c.addrs.Server, sources: c.sourcesOf(n)}
	if len(pods) > 1 {
		p.SecondPods = pods[1]
	}
	if text := n.Annotations[nodemeta.MachineAddress]; text != "" {
		var ok bool
		if p.Machine, ok = c.hostAddr(text); !ok {
			return Peer{}, fmt.Errorf("annotation %s: %.64q is not a unicast address outside the cluster's ranges", nodemeta.MachineAddress, text)
		}
	}
	if key, err := wgtypes.ParseKey(n.Annotations[nodemeta.WireGuardKey]); err == nil {
		p.Key = key
	}
	p.noWireGuard = n.Annotations[nodemeta.NoWireGuard] == "true"
	p.sameHost = c.local || isLocal(n)
	return p, nil
}

func isLocal(n *v1.Node) bool { return n.Labels[nodemeta.LocalNode] != "" }

// hostAddr parses the address of a host: a unicast address outside the cluster's ranges.
func (c claims) hostAddr(text string) (netip.Addr, bool) {
	a, _ := netip.ParseAddr(text)
	a = a.Unmap()
	unicast := a.IsGlobalUnicast() || a.Is4() && a.IsLinkLocalUnicast()
	if !unicast || a.Zone() != "" || slices.ContainsFunc(c.cluster.All(), func(r netip.Prefix) bool { return r.Contains(a) }) {
		return netip.Addr{}, false
	}
	return a, true
}

// podCIDRsOf returns a node's pod ranges. It fails unless each is inside one of the cluster's ranges, and
// has room for a pod.
func podCIDRsOf(n *v1.Node, cluster cidrs.Ranges) (pods []netip.Prefix, err error) {
	for _, text := range n.Spec.PodCIDRs {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("pod CIDR: %w", err)
		}
		switch {
		case !cidrs.Containing(cluster.Pods(), p).IsValid():
			return nil, fmt.Errorf("pod CIDR %s is outside the cluster's range %s", p, cidrs.Join(cluster.Pods()))
		case cidrs.PodsIn(p) < 1:
			return nil, fmt.Errorf("pod CIDR %s is too small", p)
		case cidrs.InFamily(pods, p.Addr()).IsValid():
			return nil, errors.New("two pod CIDRs are of the same IP family")
		}
		pods = append(pods, p.Masked())
	}
	return pods, nil
}

// disjoint is a sorted list of non-overlapping prefixes. An overlap check compares only adjacent entries, so it scales
// to thousands of nodes.
type disjoint []netip.Prefix

func (d disjoint) search(p netip.Prefix) int {
	i, _ := slices.BinarySearchFunc(d, p, func(a, b netip.Prefix) int { return a.Addr().Compare(b.Addr()) })
	return i
}

func (d disjoint) overlaps(p netip.Prefix) bool {
	i := d.search(p)
	return i < len(d) && d[i].Overlaps(p) || i > 0 && d[i-1].Overlaps(p)
}

func (d *disjoint) add(p netip.Prefix) {
	if !d.overlaps(p) {
		*d = slices.Insert(*d, d.search(p), p)
	}
}
