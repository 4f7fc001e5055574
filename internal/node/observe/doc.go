// Package observe queries the container runtime for the state of pods.
//
// In: CRI lists, statuses and events. Out: a Snapshot for each pod, numbered by the start of the query so that an older
// one never replaces a newer one; and callbacks that report which pods have changed. If the runtime does not respond
// there is no snapshot: an unknown pod is never reported as absent.
//
// CRI events only indicate that a pod should be queried. They may be late, repeated or lost: a relist every few seconds
// finds what they missed.
package observe
