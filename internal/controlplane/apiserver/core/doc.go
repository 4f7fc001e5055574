// Package core describes the resources of the core group (apiVersion: v1), and the rules
// that the API has for them: defaults, validation at creation and update, and the columns
// that kubectl prints. Resources returns them as values; package registry serves them.
//
// Every function is pure: an object comes in, and the completed object, a list of errors
// or the cells of a row go out. The package keeps no state. What needs other objects of
// the cluster is done elsewhere: admission in package admit, allocation of cluster IPs
// and node ports in package alloc, binding, eviction and exec in package subresource.
//
// A resource has one file with its description, defaults and table. Larger ones have
// further files with the same prefix:
//
//	pod.go, pod_update.go …   the pod: creation, and one file for each subresource
//	pod_row.go                STATUS, READY and RESTARTS of kubectl get pods
//	podspec/                  the PodSpec, which pods share with all workloads
//	service_address.go        what allocation needs to know of a Service
//	*_check.go                validation
package core
