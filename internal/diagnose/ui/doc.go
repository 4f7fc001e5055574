// Package ui serves the single-user web dashboard of `proa ui`.
//
//	browser ──▶ guard ─┬▶ page/   embedded static files
//	                   ├▶ live    the listed objects as one stream of rows
//	                   ├▶ why     the report of one pod
//	                   ├▶ diagnosis  the root causes for another object, or for the cluster
//	                   └▶ api/…   objects, logs and metrics, proxied to the API server
//
// Every request to the API server uses the credentials of the caller's [rest.Config], so the page has exactly that
// user's permissions.
//
//	server.go   routes and headers
//	guard.go    access control: host, origin, one-time token, cookie
//	forward.go  the API proxy and its allowlist
//	live.go     the batched stream of changes
//	table.go    list and watch of one resource, as the rows that `kubectl get` prints
package ui
