// Package apiserver implements the Kubernetes API server on top of k8s.io/apiserver. It runs in the same process as the
// other components.
//
// It takes requests over TLS and in process (LoopbackConfig) and serves the Kubernetes API
// v1.37, or an older version through package emulation. All its state is in etcd.
//
// Each API group's package (core, apps, batch …) describes its resources as resource.Resource values. Package registry
// creates their storage, and package routing creates their routes and discovery documents. Everything beyond object
// storage has its own package: subresource (binding, eviction, exec, scale …), authn, authz, admit (admission), alloc
// (cluster IPs and node ports), aggregation, openapi.
//
//	request ─▶ authn ─▶ authz ─▶ mutating admission ─▶ strategy ─▶ validating admission ─▶ etcd
//	                                                      ▲ resource.Resource
//
//	New (nothing listens yet) ─▶ Run ─▶ Ready ─▶ Bootstrapped ─▶ ctx done ─▶ drained, closed
package apiserver
