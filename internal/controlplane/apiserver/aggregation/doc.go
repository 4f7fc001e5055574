// Package aggregation proxies requests for aggregated APIs to the servers that APIService objects specify.
//
//	APIService ──▶ monitor (one goroutine per APIService with a Service)
//	                 │ every few seconds: is there a ready endpoint, does it respond?
//	                 ├──▶ status.conditions Available
//	                 ├──▶ routes ──▶ Handler: requests are proxied with the user in headers
//	                 └──▶ discovery: its resources are listed with the built-in ones
//
// If no APIService references a Service, no monitor runs, and a request for a built-in group costs one lookup in an
// empty map. localapi.go computes the APIServices of this server's own APIs.
package aggregation
