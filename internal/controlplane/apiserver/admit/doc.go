// Package admit has the admission plugins that no library publishes. They complete or
// refuse objects depending on other objects of the cluster.
//
// There is one file for each concern. A plugin is a function of the object and of what it
// looks up through a small interface; plugin.go adapts it to the library's interfaces.
package admit
