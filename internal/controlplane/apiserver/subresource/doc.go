// Package subresource implements the subresources that do more than update their object: pod binding and eviction,
// scale, and those served by a node (log, exec, attach, portforward, proxy).
//
// Pure functions in location.go compute the container and the URL on the node. The handlers then forward the request
// with the Kubernetes proxy libraries, or pass it directly to an in-process node (connect.go).
package subresource
