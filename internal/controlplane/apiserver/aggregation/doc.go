// Package aggregation proxies requests for aggregated APIs to the servers that APIService objects specify.
//
//	APIService ──▶ monitor (one goroutine for each that names a Service)
//	                 │ every few seconds: is there a ready endpoint, does it answer?
//	                 ├──▶ status.conditions Available
//	                 ├──▶ routes ──▶ Handler: requests are forwarded with the name of their user
//	                 └──▶ discovery: its resources are listed with the built-in ones
//
// Without such an APIService no monitor runs, and a request for a built-in group costs one lookup in an empty map.
// localapi.go computes the APIServices of this server's own APIs.
package aggregation
