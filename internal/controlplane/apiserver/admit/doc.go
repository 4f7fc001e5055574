// Package admit implements the admission plugins that no upstream library exports. They mutate or reject objects based
// on other objects in the cluster.
//
// There is one file per concern. A plugin is a function of the object and of what it looks up through a small
// interface; plugin.go adapts it to the k8s.io/apiserver interfaces.
package admit
