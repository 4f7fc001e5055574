// Package volumes determines for the scheduler on which nodes a pod's volumes are available, and binds claims that wait
// for their first consumer.
//
// It reads claims, volumes, storage classes and CSI objects from the shared informers. It sets claimRef on a volume
// chosen for a claim, or the selected-node annotation on a claim that needs a new volume; the volume controller and the
// provisioners then complete the binding. The only state is the assumed objects of pods about to be bound, which are
// kept until the informers catch up.
//
//	PodClaims  ──▶ Filter each node ──▶ Reserve (assumed) ──▶ Bind (written, then awaited)
//	                                        └──Release, or an error──▶ forgotten
//
// fit.go, score.go, zone.go, limit.go and capacity.go have no side effects.
package volumes
