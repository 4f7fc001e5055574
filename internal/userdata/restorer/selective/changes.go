package selective

import (
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
)

// These are all the ways in which the command changes an object, unless that is for a copy. The server adds a Service's
// addresses and ports, and tokens and CAs that are not its own.
const (
	// What a running process had.
	startsAgain  = "starts again"
	isReset      = "has lost what its processes had: readiness, endpoints or a lease"
	losesDevices = "gets its devices again"
	staysInUse   = "is no longer being deleted"

	// What has been taken, or is gone.
	losesNode        = "is scheduled again, because its node cannot run it"
	losesBalancer    = "gets the address of its load balancer again, because another has it"
	keepsAddress     = "keeps its present cluster IP"
	hasOtherVolume   = "has another volume, because the name of its own is taken"
	hasOtherNode     = "has its volume on another node"
	awaitsVolume     = "waits for its data"
	refersToNewer    = "has the UID of an object that was created again, in place of the saved one"
	losesOwner       = "has lost an owner that is not in the cluster"
	isLeftToOwner    = "is left to its controller"
	isLeftToCluster  = "is left out, because it belongs to the cluster"
	isKeptAsItIs     = "differs from the backup, and is kept"
	isKeptAsAnother  = "was created again, and is kept"
	getsAnotherClaim = "gets a new ephemeral volume, because the backup lacks the data"
)

// item is an object of the backup on its way to the cluster.
type item struct {
	stored.Object
	saved   stored.Object // as the backup has it, or nil
	changes []string
	// isOmitted is set if the object is not restored. Its changes then give the reason.
	isOmitted bool
	// volume, for a claim, is the one to bind to it.
	volume stored.Object
}

func (it *item) note(change string) { it.changes = append(it.changes, change) }

// omit takes "" for an object whose absence is reported otherwise, or is no change.
func (it *item) omit(reason string) {
	it.isOmitted = true
	it.changes = nil
	if reason != "" {
		it.note(reason)
	}
}

func (it *item) report() (changes []restoring.Change) {
	for _, text := range it.changes {
		changes = append(changes, restoring.Change{Object: stored.Title(it.Object), Text: text})
	}
	return changes
}

// objectName identifies an object in a namespace.
type objectName struct {
	kind schema.GroupKind
	name string
}

func nameOf(o stored.Object) objectName { return objectName{stored.KindOf(o).GroupKind(), o.GetName()} }

func clone(o stored.Object) stored.Object { return o.DeepCopyObject().(stored.Object) }
