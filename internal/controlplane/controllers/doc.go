// Package controllers contains the controllers, one per subpackage. Each subpackage has a New function that registers
// event handlers with the shared informers and returns a reconcile.Loop. Nontrivial decisions are pure functions in its
// plan.go. The All function constructs every controller.
//
// Shared code lives in these subpackages:
//
//	reconcile   the loop, and overlays of own writes on a stale informer cache (RecentWrites, LastWritten)
//	wake        retries a failed key as soon as the object that it lacks changes
//	census      gauges that count cached objects
//	podcontrol  pod ownership, deletion order, creation and deletion
//	replicas    logic common to ReplicaSets and ReplicationControllers
//	podclaims   an index of pods by PersistentVolumeClaim
//	revision    ControllerRevisions of DaemonSets and StatefulSets
package controllers
