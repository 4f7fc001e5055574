// Package persistentvolume binds claims to volumes, one to one and permanently, and decides what happens to a volume
// whose claim was deleted.
//
// A binding consists of two references: claimRef in the volume and volumeName in the claim. These two objects can't be
// written atomically. The volume is always written first: if two claims want it, one update fails because of the
// resource version. After an interruption, the next reconciliation of either object completes the binding.
//
//	volume:  Available ──claimRef──▶ Bound ──claim deleted──▶ Released ──Delete──▶ (deleted by its provisioner)
//	claim:   Pending ──volumeName, bind-completed──▶ Bound ──volume deleted──▶ Lost
//
// claim.go and volume.go have no side effects: they compute the desired state of both objects (outcome). bind.go edits
// copies of the objects. controller.go reads and writes. If no volume matches a claim, an annotation triggers the
// provisioner of its class. If the class waits for the first consumer, the scheduler chooses a volume and writes its
// claimRef, or the claim's selected node.
package persistentvolume
