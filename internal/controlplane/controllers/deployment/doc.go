// Package deployment updates the pods of Deployments through ReplicaSets, one for
// each pod template. The new ReplicaSet grows while the old ones shrink, within
// the bounds of maxSurge and maxUnavailable.
//
//	                  ┌ being deleted: update the status only
//	Deployment ─▶ plan ┤ paused, or scaled: scale all ReplicaSets in proportion
//	                  ├ rollback annotation: restore an older template
//	                  └ else one step of RollingUpdate or Recreate; its event triggers the next
//
// plan works on copies of the ReplicaSets; the controller writes those that differ
// from the originals. Every update carries the resource version that plan has seen,
// so a decision based on an outdated cache fails and is repeated.
package deployment
