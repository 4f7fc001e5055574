// Package podnet connects the pods of a node.
//
// In: the network namespace of a sandbox, its host ports. Out: the sandbox's
// address, its link and routes, and nftables rules for its host ports. State: one
// small file a sandbox below the run folder, which does not survive a reboot, like
// the namespaces that the files describe.
//
// Pods are routed, not bridged: every pod has a point-to-point veth and a /32,
// so all of its traffic passes the node's IP layer, where address translation,
// policies and accounting apply (docs/adr/0002-routed-pods.md).
//
//	pod eth0 10.42.0.7/32 ──veth── pa1b2c3d4… ──┐
//	pod eth0 10.42.0.8/32 ──veth── p9f8e7d6c… ──┤ node's IP layer, nft table proa-<cluster>
//	node link  proa<cluster> 10.42.0.1/32 ──────┘
//
// In a cluster with both IP families, links have an address of each, and there is a table
// for each.
//
// The node link has nothing attached. It carries the node's own pod address, which
// stays the same when the machine's addresses change, and the routes that keep
// packets to unknown cluster addresses from leaving the machine.
//
// The pods of other nodes are reached through a tunnel (Tunnel, Peers):
//
//	10.42.4.0/24   ─▶ proax<cluster> ─ VXLAN over the machines' network ─▶ the other node's IP layer
//	10.42.4.0/25 ┐
//	10.42.4.128/25 ┴▶ proaw<cluster> ─ WireGuard, once the other node has answered ─▶ the same
//
// The narrower routes win while they are there, so packets go unencrypted where either machine has
// no WireGuard or something between them stops it. Tunnel.RequireEncryption disables that fallback.
//
// Pods and other nodes are not trusted: guards.go drops packets with forged addresses, and
// peer_claims.go checks what nodes publish about themselves.
package podnet
