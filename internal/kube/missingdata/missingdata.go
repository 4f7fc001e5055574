// Package missingdata defines how a claim waits for its data, so that its pods do not start on an empty directory.
//
// A restore holds each claim whose data it cannot provide, and a node each claim whose local-path directory is gone.
// The binder holds the claims of a deleted node's local and hostPath volumes, and keeps a held claim Pending. The
// volume's node releases it once it has the data, or the user asks for an empty volume.
package missingdata

import (
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	storagehelpers "k8s.io/component-helpers/storage/volume"
)

const (
	// Annotation marks a held claim. Its value is a clause that tells the user why the data is missing.
	Annotation = "proa.dev/missing-data"
	// StartEmpty is the annotation that a user sets to "true" to release a claim without its data. It deletes nothing.
	StartEmpty = "proa.dev/start-empty"
)

// Reason returns why a claim is held, or "" if it is not.
func Reason(claim *v1.PersistentVolumeClaim) string { return claim.Annotations[Annotation] }

// Hold marks a claim, and makes it Pending.
// A request to start empty that was made for an earlier loss does not apply to this one.
func Hold(claim *v1.PersistentVolumeClaim, reason string) {
	Release(claim)
	metav1.SetMetaDataAnnotation(&claim.ObjectMeta, Annotation, reason)
	// In a stored state, a node may read the claim before the binder does. An update through the API ignores this.
	claim.Status.Phase = v1.ClaimPending
}

// Release removes both annotations.
func Release(claim *v1.PersistentVolumeClaim) {
	delete(claim.Annotations, Annotation)
	delete(claim.Annotations, StartEmpty)
}

// Remedy returns the command that starts a held claim empty.
func Remedy(namespace, name string) string {
	return "kubectl annotate pvc " + name + " -n " + namespace + " " + StartEmpty + "=true"
}

// PathOn returns the path of a local or hostPath volume that the node can use, or "" for any other volume.
func PathOn(volume *v1.PersistentVolume, node *v1.Node) string {
	switch {
	case storagehelpers.CheckNodeAffinity(volume, node.Labels) != nil:
	case volume.Spec.Local != nil:
		return volume.Spec.Local.Path
	case volume.Spec.HostPath != nil:
		return volume.Spec.HostPath.Path
	}
	return ""
}
