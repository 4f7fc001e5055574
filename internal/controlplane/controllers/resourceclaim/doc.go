// Package resourceclaim has the two controllers of ResourceClaims, by which pods ask for devices.
// The scheduler allocates them.
//
//	pods.go    creates the claims of pods that name a template, and writes their names to the pod's status
//	claims.go  takes devices back when no pod uses a claim any more, and deletes claims that
//	           were created for a pod that has ended
package resourceclaim
