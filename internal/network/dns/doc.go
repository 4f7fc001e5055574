// Package dns is the cluster's resolver. It answers for the cluster's names by the
// Kubernetes DNS specification 1.1.0, and forwards all other queries to the resolvers that
// the node itself uses.
//
// It reads Services, EndpointSlices and Namespaces from the shared informers, and upstream servers from the node's
// resolv.conf. It serves UDP and TCP. Its only state is an in-memory cache of upstream responses.
//
//	query ─▶ Zone.Resolve (pure) ─ cluster name ──────────────▶ answer
//	                 │                └─ ExternalName (CNAME) ─┐
//	                 └─ other name ─▶ forwarder ─▶ cache ─▶ upstream
//
// Every node runs its own resolver, so names resolve while the control plane is down, and queries for cluster names
// never leave the node (docs/adr/0005-own-resolver.md).
package dns
