// Package routing finds the handler of a request for a built-in resource.
//
// k8s.io/apiserver creates a thousand routes for these resources, each with a regular expression and documentation,
// which costs 9 MB of memory and a fifth of the startup CPU time. A cluster uses few of them, so the routes of a
// resource or subresource are created lazily on its first request.
//
//	router.go     the routes of each resource, made on demand
//	selection.go  selects the route for a request
//	describe.go   derives discovery entries from storage (pure)
package routing
