// Package controllers contains the reconcile loops that drive cluster objects toward their specs, one subpackage per
// controller. In each, New registers with the shared informers and returns a reconcile.Loop, and any nontrivial
// decisions are pure functions in plan.go. All constructs every controller.
//
// Shared code lives in these subpackages:
//
//	reconcile   the loop, and overlays of own writes on a stale informer cache (RecentWrites, LastWritten)
//	podcontrol  pod ownership, deletion order, creation and deletion
//	replicas    logic common to ReplicaSets and ReplicationControllers
//	podclaims   an index of pods by PersistentVolumeClaim
//	revision    ControllerRevisions of DaemonSets and StatefulSets
package controllers
