// Package policy enforces NetworkPolicies for the pods of a node.
//
// It reads NetworkPolicies, Namespaces and Pods from the shared informers, and is told the addresses of pods that start
// on this node. From an in-memory model it produces one nftables table per IP family, proa-policy-<cluster>, as changes
// for internal/network/packetfilter.
//
//	policy ─▶ compile (pure) ─▶ chains and sets of one policy ─┐
//	pod, namespace ─▶ members of the sets ─────────────────────┴▶ model (pure) ─▶ change of the table
//
// A packet of a new connection passes two base chains, and reaches the second only if the first accepts it:
//
//	egress   ip saddr ─▶ the pod's policies, one after the other ─▶ accepted by one, or dropped
//	ingress  ip daddr ─▶ the same
//
// Packets from a pod to its node pass a separate chain with only the egress rules.
//
// Pods are looked up in a verdict map and peers in sets, so a packet's cost depends only on the policies of its two
// pods. A policy that selects no pod on this node is not installed at all.
//
// The choice of hooks (forward, input) gives the behavior that Kubernetes requires: a node can always reach its own
// pods, so probes work regardless of policies, and hostNetwork pods count as the node. Replies on an allowed connection
// are accepted. The node's DNS server is selected as if it were a pod; see Resolver.
package policy
