// Package informer provides components with shared informers and listers.
//
// It wraps client-go's SharedInformerFactory to speed up builds. SharedInformerFactory refers to generic methods for
// every API kind, and the compiler instantiates them in each package that mentions the type, at a cost of two CPU
// seconds and 10 MB per package.
package informer
