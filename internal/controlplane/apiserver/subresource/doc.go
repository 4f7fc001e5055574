// Package subresource has the subresources that do more than update their object: binding
// and eviction of pods, scale, and what a node answers (log, exec, attach, portforward, proxy).
//
// Pure functions in location.go compute the container and the URL at the node; the rest
// connects them to the library's proxies, or has a node in this process serve them (connect.go).
package subresource
