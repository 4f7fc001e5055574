// Package observe queries the container runtime for the state of pods.
//
// The Observer turns CRI lists, statuses and events into per-pod Snapshots and change callbacks. Each snapshot is
// numbered when its query starts, so an older snapshot never replaces a newer one. A failed query produces no snapshot,
// so a pod in an unknown state is never reported as absent.
//
// CRI events only indicate that a pod should be queried. They may be late, repeated or lost, so a relist every few
// seconds detects missed changes.
package observe
