// Package proxy implements Service addresses on a node, in place of kube-proxy.
//
// The proxy watches Services, EndpointSlices, Nodes and the node's pods with ports of the host, and keeps the rules of all Services
// in memory. It maintains one nftables table per IP family, named proa-svc-<cluster>, through the packetfilter package.
// It also serves each Service's healthCheckNodePort, and collects the claims from which package portowner decides.
//
//	service, slices, node ─▶ Compile (pure) ─▶ Rules of one service
//	                                             │
//	                             model (pure): all services ─▶ change of the table
//
// A packet's path through the table:
//
//	firewall, …_output      loadBalancerSourceRanges, if a Service has any
//	…_own_address           DNAT for the node's own address, ahead of other clusters' tables
//	prerouting, output      address . protocol . port ─▶ pool-… ─▶ DNAT to an endpoint
//	                        on the node's own addresses: protocol . port
//	                        external addresses by ext-…: masquerade, or stay on the node
//	no_endpoints (filters)  services without endpoints: refused or dropped
//	reset_…                 reset connections to lost endpoints, while there are any
//	host_sockets (input)    mark packets to endpoints in the host's network, for its firewalls
//	postrouting             masquerade packets marked by ext-…, and hairpin traffic
//
// A Service avoids the nodes that this one has lost, as long as it has endpoints on others (standings.go), and the
// connections to them are reset (resets.go).
//
// Updates are incremental: an endpoint change costs a few netlink messages regardless of the number of Services. Chains
// are immutable and named by a hash of their contents, so a packet sees either the old rules or the new ones, never a
// mixture.
package proxy
