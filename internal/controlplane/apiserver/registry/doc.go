// Package registry builds what k8s.io/apiserver needs from resource.Resource values: a scheme
// and codecs, storage in etcd behind a watch cache, strategies for create, update and
// delete, and tables.
//
// Handlers work on the hub version, which k8s.io/apiserver calls "__internal". Here the hub is the external Go type
// itself, so nothing is converted between clients, handlers and etcd. Kinds with two Go types (HorizontalPodAutoscaler,
// Event) use one type as the hub and convert the other.
package registry
