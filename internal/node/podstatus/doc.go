// Package podstatus computes the status that the API shows for a pod. It is pure: it maps the observed
// state and podlife.Memory to a v1.PodStatus, with the same reasons and messages as the kubelet's.
//
// Generate starts from the status in the API, so that fields of other writers (the
// scheduler's nomination, readiness gates, resource claims) are kept, and replaces
// everything that the node sets.
package podstatus
