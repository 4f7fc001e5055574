// Package admit implements the admission plugins that no upstream library exports. They mutate or reject objects based
// on other objects in the cluster.
//
// There is one file per concern. Each plugin is a function that receives the object and looks up other objects through
// a small interface. plugin.go adapts these functions to the k8s.io/apiserver interfaces.
// selection.go has the plugins' names and order, and settings.go reads their configuration.
package admit
