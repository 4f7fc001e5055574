// Package policy enforces NetworkPolicies for the pods of a node.
//
// In: NetworkPolicies, Namespaces and Pods, by the shared informers; the address of
// each pod that is being started here. Out: one nftables table a family, proa-policy-<cluster>,
// as changes for internal/network/packetfilter. State: the model of all of these, in memory.
//
//	policy ─▶ compile (pure) ─▶ chains and sets of one policy ─┐
//	pod, namespace ─▶ members of the sets ─────────────────────┴▶ model (pure) ─▶ change of the table
//
// A packet of a new connection passes two base chains, of which the second is only
// reached when the first lets the packet through:
//
//	egress   ip saddr ─▶ the pod's policies, one after the other ─▶ accepted by one, or dropped
//	ingress  ip daddr ─▶ the same
//
// Packets from a pod to its node pass a chain of their own, with the egress rules alone.
//
// Pods are found by a verdict map and peers by sets, so a packet pays for the policies
// of its own two pods and not for others. A policy that selects no pod of this node is
// not in the kernel at all.
//
// What Kubernetes asks for and follows from the hooks (forward, input): a node reaches its
// own pods, so probes work whatever policies say. Pods in the node's network are the node.
// Answers pass, because their connection did. The node's DNS server is selected as if it
// were a pod; see Resolver.
package policy
