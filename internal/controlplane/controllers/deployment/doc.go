// Package deployment updates the pods of Deployments through ReplicaSets, one for
// each pod template. The new ReplicaSet grows while the old ones shrink, within
// the bounds of maxSurge and maxUnavailable.
//
//	                  ┌ being deleted: update the status only
//	Deployment ─▶ plan ┤ paused, or scaled: scale all ReplicaSets in proportion
//	                  ├ rollback annotation: restore an older template
//	                  └ else one step of RollingUpdate or Recreate; its event triggers the next
//
// The plan function modifies copies of the ReplicaSets, and the controller writes back the copies that
// changed. Every update carries the cached resource version, so a decision based on a stale cache fails
// with a conflict and is retried.
package deployment
