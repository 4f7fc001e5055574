// Package informer gives components the shared informers and listers of the kinds that they read.
//
// It stands between them and client-go's SharedInformerFactory. The type of that one refers to generic
// methods for every kind of the API, and the Go compiler builds them all anew for each package that
// mentions it: two seconds of CPU time and 10 MB a package.
//
//	factory.go    the factory, and where its informers come from
//	kinds.go      one function a kind
//	term.go       informers for a component that ends before they do
//	group.go      event handlers that share a listener
package informer
