// Package registry builds what k8s.io/apiserver needs from resource.Resource values: a scheme
// and codecs, storage in etcd behind a watch cache, strategies for create, update and
// delete, and tables.
//
// The hub version, on which handlers work and which the library calls "__internal", is the
// external Go type itself. So nothing is converted between clients, handlers and etcd. Kinds
// with two Go types (HorizontalPodAutoscaler, Event) have one of them as hub and conversions
// from and to the other.
package registry
