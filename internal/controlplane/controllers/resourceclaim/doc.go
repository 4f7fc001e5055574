// Package resourceclaim contains the two controllers for ResourceClaims, through which pods request devices. The
// scheduler allocates the claims.
//
//	pods.go    creates claims from the templates that pods reference, and records their names in the pod status
//	claims.go  deallocates claims that no pod uses, and deletes claims generated for a terminated pod
package resourceclaim
