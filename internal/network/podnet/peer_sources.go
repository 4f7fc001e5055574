package podnet

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	v1 "k8s.io/api/core/v1"
)

// SourcesAnnotation of a Node lists the addresses, besides MachineAnnotation, from which its host sends to other nodes,
// separated by commas. A host with several networks uses a different one in each.
const SourcesAnnotation = "proa.dev/tunnel-sources"

const (
	// maxSources bounds SourcesAnnotation.
	maxSources = 7
	// controlPlaneLabel marks servers. A node may not set it.
	controlPlaneLabel = "node-role.kubernetes.io/control-plane"
)

// sources are additional source addresses of a peer's packets. Unused elements are invalid.
type sources [maxSources + 1]netip.Addr

// senders returns all addresses that the peer's packets may come from.
func (p Peer) senders() []netip.Addr {
	return slices.DeleteFunc(append(p.sources[:], p.Machine), func(a netip.Addr) bool { return !a.IsValid() })
}

// sourcesOf returns the valid addresses that a node lists. A server may also send from the address at which this node
// reaches the control plane, which covers releases without the annotation.
func (c claims) sourcesOf(n *v1.Node) (s sources) {
	texts := strings.SplitN(n.Annotations[SourcesAnnotation], ",", maxSources+1)
	for i, text := range texts[:min(len(texts), maxSources)] {
		s[i], _ = c.hostAddr(text)
	}
	if _, server := n.Labels[controlPlaneLabel]; server {
		s[maxSources] = c.addrs.Server
	}
	return s
}

// ownSources returns the value of SourcesAnnotation for this host, whose announced address is own.
func ownSources(peers []Peer, own netip.Addr) string {
	var texts []string
	for _, p := range peers {
		routes, err := netlink.RouteGet(p.Machine.AsSlice())
		if err != nil || len(routes) == 0 {
			continue
		}
		if a, ok := netip.AddrFromSlice(routes[0].Src); ok && a.Unmap() != own {
			texts = append(texts, a.Unmap().String())
		}
	}
	slices.Sort(texts)
	texts = slices.Compact(texts)
	return strings.Join(texts[:min(len(texts), maxSources)], ",")
}
