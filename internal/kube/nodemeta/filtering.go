package nodemeta

import (
	"encoding/json"
	"net/netip"

	v1 "k8s.io/api/core/v1"
)

const (
	// BlockedPorts is the annotation with the workloads' ports that the host's firewall closes to other hosts: a JSON
	// array of BlockedPort, or empty.
	BlockedPorts    = "proa.dev/blocked-ports"
	maxBlockedPorts = 100

	// PolicyGap is the annotation with the reason why NetworkPolicies may not apply to the node's pods: a Gap as JSON,
	// or empty if they are enforced.
	PolicyGap = "proa.dev/network-policy-gap"
)

// PortKind specifies how a workload uses a port of the host.
type PortKind string

// The first three kinds belong to a Service, and the others to a pod.
const (
	NodePort     PortKind = "node port"
	LoadBalancer PortKind = "load balancer"
	ExternalIP   PortKind = "external IP"
	HostPort     PortKind = "host port"
	HostNetwork  PortKind = "hostNetwork port"
)

// BlockedPort is a port that no host outside the cluster can connect to. The node itself still can.
type BlockedPort struct {
	Kind      PortKind    `json:"kind"`
	Namespace string      `json:"namespace"`
	Name      string      `json:"name"`
	Address   netip.Addr  `json:"address,omitzero"` // the zero value means all addresses of the host
	Port      uint16      `json:"port"`
	Protocol  v1.Protocol `json:"protocol"`
	Firewall  string      `json:"firewall"`         // ufw, firewalld, or the table and chain
	Remedy    string      `json:"remedy"`           // the commands that open the port, for root on the node's host; may be empty
	Reason    string      `json:"reason,omitempty"` // a clause that names the rule or setting, unless it is the firewall's default
}

// JoinBlockedPorts returns the value of BlockedPorts.
func JoinBlockedPorts(ports []BlockedPort) string {
	if len(ports) == 0 {
		return ""
	}
	text, _ := json.Marshal(ports[:min(len(ports), maxBlockedPorts)]) // it has no value that could fail
	return string(text)
}

// BlockedPortsOf returns a Node's BlockedPorts, or none if they are malformed.
func BlockedPortsOf(n *v1.Node) (ports []BlockedPort) {
	if json.Unmarshal([]byte(n.Annotations[BlockedPorts]), &ports) != nil {
		return nil
	}
	return ports[:min(len(ports), maxBlockedPorts)]
}

// GapScope specifies which connections of a node's pods escape NetworkPolicies.
type GapScope string

const (
	// GapAll means that no policy applies to the node's pods.
	GapAll GapScope = "all"
	// GapSameNode means that no policy applies between two pods of the node.
	GapSameNode GapScope = "same-node"
	// GapUnknown means that proa cannot tell, for example because other software is responsible.
	GapUnknown GapScope = "unknown"
)

// Gap describes why a node does not enforce NetworkPolicies. The zero value means that it does.
type Gap struct {
	Scope  GapScope `json:"scope"`
	Cause  string   `json:"cause"`            // completes "NetworkPolicies are not enforced, because …"
	Remedy string   `json:"remedy,omitempty"` // an imperative clause
}

// Annotation returns the value of PolicyGap.
func (g Gap) Annotation() string {
	if g == (Gap{}) {
		return ""
	}
	text, _ := json.Marshal(g) // it has only strings
	return string(text)
}

// PolicyGapOf returns a Node's PolicyGap.
func PolicyGapOf(n *v1.Node) (g Gap) {
	text := n.Annotations[PolicyGap]
	if text != "" && json.Unmarshal([]byte(text), &g) != nil {
		return Gap{Scope: GapUnknown, Cause: "the node's annotation " + PolicyGap + " is malformed"}
	}
	return g
}
