// Package dns is the cluster's resolver. It answers for the cluster's names by the
// Kubernetes DNS specification 1.1.0, and forwards all other queries to the resolvers that
// the node itself uses.
//
// In: Services, EndpointSlices and Namespaces, by the shared informers; the
// node's resolv.conf. Out: a resolver on UDP and TCP. State: a cache of upstream's
// answers, in memory.
//
//	query ─▶ Zone.Resolve (pure) ─ cluster name ──────────────▶ answer
//	                 │                └─ ExternalName (CNAME) ─┐
//	                 └─ other name ─▶ forwarder ─▶ cache ─▶ upstream
//
// Every node runs one, so names resolve while the control plane is down, and a query never
// crosses the network (docs/adr/0005-own-resolver.md).
package dns
