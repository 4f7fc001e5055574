// Package volumes determines for the scheduler on which nodes a pod's volumes are available, and binds claims that wait
// for their first consumer.
//
// Input: claims, volumes, storage classes and CSI objects from the shared informers. Output: the claimRef of a volume
// chosen for a claim, or the selected node of a claim that needs a new volume; the volume controller and the
// provisioners do the rest. State: the objects that were assumed for pods about to be bound, until the informers show
// them.
//
//	PodClaims  ──▶ Filter each node ──▶ Reserve (assumed) ──▶ Bind (written, then awaited)
//	                                        └──Release, or an error──▶ forgotten
//
// fit.go, score.go, zone.go, limit.go and capacity.go have no side effects.
package volumes
