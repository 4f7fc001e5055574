// Package relocation defines how a local-path PersistentVolume gets other data, or another node (ADR 43).
//
// The volume's node affinity always selects the one copy that is the claim's. A command fences the volume, stops its
// pods, completes a copy, and then changes the affinity and lifts the fence in one update. All of that state is in the
// PersistentVolume, whose annotations neither the claim's users nor the nodes can write.
package relocation

import (
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/localpath"
)

const (
	// Fence keeps the scheduler and the nodes from giving a volume to a pod. Its value is HOLDER/RENEWAL. Anyone may remove
	// it at any time: that aborts the relocation, because a holder never sets its fence twice.
	Fence = "proa.dev/fence"
	// SpareCopy names a node whose directory of the volume is not the claim's, and may be deleted.
	SpareCopy = "proa.dev/spare-copy"
	// RestoredFrom has the time of the last backup that a volume was restored from by itself.
	RestoredFrom = "proa.dev/restored-from"

	// FenceTimeout is how long a fence lasts without a renewal.
	FenceTimeout = 15 * time.Second

	// StagingPrefix begins the names of the directories with incomplete copies, in a node's storage directory.
	StagingPrefix = ".pvc-transfer-"
)

// Holder returns the holder of a volume's fence, or "" if it has none.
func Holder(volume *v1.PersistentVolume) string {
	if !IsBuiltIn(volume) {
		return ""
	}
	holder, _, _ := strings.Cut(volume.Annotations[Fence], "/")
	return holder
}

// IsBuiltIn reports whether a volume is a directory that proa has provisioned.
func IsBuiltIn(volume *v1.PersistentVolume) bool { return localpath.Directory(volume, "storage") != "" }

// AllowsUpdate reports whether an update may change the node affinity and the path, which are otherwise immutable.
func AllowsUpdate(volume, old *v1.PersistentVolume) bool {
	return Holder(old) != "" && IsBuiltIn(volume) && volume.Spec.NodeAffinity != nil
}
