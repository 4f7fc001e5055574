package nodemeta

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
)

const (
	// PingKey is the annotation with the key that authenticates the node's pings; see podnet/paths.
	// A node without one is reached at their published address.
	PingKey = "proa.dev/ping-key"
	// TranslatedAddresses is the annotation with the ADDRESS:PORT, separated by commas, to which a NAT translates
	// the node's tunnel port, as the servers see it.
	TranslatedAddresses = "proa.dev/translated-addresses"
)

// TunnelSources is the annotation that lists additional source addresses of the host's tunnel packets,
// separated by commas. A multi-homed host needs it because it uses a different source address on each network. The
// host's main address is in MachineAddress and is not repeated here.
const TunnelSources = "proa.dev/tunnel-sources"

// NoWireGuard is the annotation that is "true" if the node's kernel lacks WireGuard.
const NoWireGuard = "proa.dev/no-wireguard"

// PeerAnnotations returns the annotations by which other nodes reach a node.
func PeerAnnotations() []string {
	return []string{MachineAddress, WireGuardKey, TunnelSources, PingKey, TranslatedAddresses, NoWireGuard}
}

const (
	// SilentNodes is the annotation with the Ready nodes that do not respond at their tunnel port, separated by commas.
	SilentNodes    = "proa.dev/silent-nodes"
	maxSilentNodes = 16

	// TunnelRemedy is the advice for the result of BrokenTunnels.
	TunnelRemedy = "allow UDP ports 4789 and 4790 between the hosts. If both are behind a NAT, forward these ports to one, " +
		"and set its --node-ip to the public address"
)

// JoinSilentNodes returns the value of SilentNodes.
func JoinSilentNodes(names []string) string {
	return strings.Join(slices.Sorted(slices.Values(names))[:min(len(names), maxSilentNodes)], ",")
}

func silentNodesOf(n *v1.Node) []string {
	if n == nil || n.Annotations[SilentNodes] == "" || !IsReady(n) {
		return nil
	}
	names := strings.SplitN(n.Annotations[SilentNodes], ",", maxSilentNodes+1)
	return names[:min(len(names), maxSilentNodes)]
}

// BrokenTunnels returns the nodes to which n's tunnel passes no traffic. Both ends must report that: a node whose proa has
// stopped is silent too, although its kernel still forwards packets. get returns nil for an unknown node.
func BrokenTunnels(n *v1.Node, get func(name string) *v1.Node) []string {
	return slices.DeleteFunc(silentNodesOf(n), func(other string) bool { return !slices.Contains(silentNodesOf(get(other)), n.Name) })
}

// IsReady reports whether the node's Ready condition is True.
func IsReady(n *v1.Node) bool { return ConditionStatus(n, v1.NodeReady) == v1.ConditionTrue }

// ConditionStatus returns the status of the node's condition of a type, or "" if it has none.
func ConditionStatus(n *v1.Node, kind v1.NodeConditionType) v1.ConditionStatus {
	for _, c := range n.Status.Conditions {
		if c.Type == kind {
			return c.Status
		}
	}
	return ""
}
