// Package proxy makes the addresses of services work on a node.
//
// In: Services, EndpointSlices and this node's Node object, by the shared
// informers. Out: changes of one nftables table a family, proa-svc-<cluster>, for
// internal/network/packetfilter; the answers at services' health check ports. State: the
// rules of all services, in memory.
//
//	service, slices, node ─▶ Compile (pure) ─▶ Rules of one service
//	                                             │
//	                             model (pure): all services ─▶ change of the table
//
// A packet's way through the table:
//
//	firewall, …_output      loadBalancerSourceRanges
//	prerouting, output      address . protocol . port ─▶ pool-… ─▶ DNAT to an endpoint
//	                        on the node's own addresses: protocol . port
//	                        external addresses by ext-…: masquerade, or stay on the node
//	no_endpoints (filters)  services without endpoints: refused or dropped
//	postrouting             masquerade what ext-… marked, and pods that reach themselves
//
// Only what changed is written: a service whose endpoints move costs a few
// messages, however many services there are. A chain is named by a hash of its
// contents and never changes: a packet sees the old rules or the new ones, never a
// mixture.
package proxy
