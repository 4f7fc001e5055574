// Package subresource implements the subresources that do more than update their object: pod binding and eviction,
// scale, and those served by a node (log, exec, attach, portforward, proxy).
//
// Pure functions in location.go compute the container and the URL on the node. The rest connects them to the library's
// proxies, or hands the request to an in-process node (connect.go).
package subresource
