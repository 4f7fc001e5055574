// Package informer provides components with shared informers and listers.
//
// It wraps client-go's SharedInformerFactory. That type refers to generic methods for every API kind, which the Go
// compiler instantiates again in each package that mentions it, at a cost of two seconds of CPU time and 10 MB per
// package.
//
//	factory.go    the Factory interface and its client-go implementation
//	kinds.go      one accessor per kind
//	term.go       informers for a component that stops before they do
//	group.go      event handlers that share a listener
//	index.go      typed indexes; pods.go, services.go and selecting.go define the shared ones
package informer
