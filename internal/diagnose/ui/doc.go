// Package ui serves a page that shows a running cluster to one person: `proa ui`.
//
//	browser ──▶ guard ─┬▶ page/   the files of the page, embedded
//	                   ├▶ live    nodes, workloads and pods as one stream of rows
//	                   ├▶ why     what is known of one pod
//	                   └▶ api/…   objects, logs and metrics, passed on to the API server
//
// Every request to the API server carries the credentials of the [rest.Config] that the
// caller gives, so the page may do what that user may do and no more.
//
//	server.go   routes and headers
//	guard.go    who may ask: host, origin, one-time token, cookie
//	forward.go  which requests are passed on to the API server, and how
//	live.go     the stream of changes, in batches
//	table.go    one resource, listed and watched as the rows that `kubectl get` prints
package ui
