// Package routing finds the handler of a request for a built-in resource.
//
// The library makes a thousand routes for these resources, each with a regular expression and its documentation:
// 9 MB of memory, and a fifth of the CPU time of a start. A cluster uses few of them, so the routes of a resource or
// subresource are made at its first request.
//
//	router.go     the routes of each resource, made on demand
//	selection.go  which of them is the route of a request
//	describe.go   PURE  storage → entry in the discovery documents
package routing
