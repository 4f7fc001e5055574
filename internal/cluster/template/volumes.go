package template

import (
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/kube/stored"
)

// isLocalPath reports whether a volume is in some node's data directory.
func isLocalPath(volume *v1.PersistentVolume) bool {
	return localpath.Directory(volume, layout.Layout{}.Storage()) != ""
}

// moveVolume updates a local-path volume's path to the copied cluster's storage directory. Other volumes are not
// copied, so they get the Retain reclaim policy to protect the source cluster's data.
func moveVolume(volume *v1.PersistentVolume, storage string) {
	if isLocalPath(volume) {
		*localpath.Path(volume) = localpath.Directory(volume, storage)
	} else {
		volume.Spec.PersistentVolumeReclaimPolicy = v1.PersistentVolumeReclaimRetain
	}
}

// localVolumes maps each local-path volume to the name of its node, or to "" if that is gone.
func localVolumes(all objects) map[*v1.PersistentVolume]string {
	known := slices.Collect(each[*v1.Node](all))
	nodeOf := map[*v1.PersistentVolume]string{}
	for volume := range each[*v1.PersistentVolume](all) {
		if !isLocalPath(volume) {
			continue
		}
		nodeOf[volume] = ""
		if i := slices.IndexFunc(known, func(n *v1.Node) bool { return localpath.IsOnNode(volume, n) }); i >= 0 {
			nodeOf[volume] = known[i].Name
		}
	}
	return nodeOf
}

// holdClaims keeps the pods of the named volumes, which have no data, from starting on an empty directory.
func holdClaims(all objects, volumes sets.Set[string]) {
	for claim := range each[*v1.PersistentVolumeClaim](all) {
		if volumes.Has(claim.Spec.VolumeName) {
			missingdata.Hold(claim, "its data was not in the template")
		}
	}
}

func describe(volume *v1.PersistentVolume) string {
	if claim := volume.Spec.ClaimRef; claim != nil {
		return "claim " + claim.Namespace + "/" + claim.Name
	}
	return "PersistentVolume " + volume.Name
}

// sharedVolumes describes the writable volumes whose data is outside the data directory.
func sharedVolumes(all objects) (shared []string) {
	for volume := range each[*v1.PersistentVolume](all) {
		s := volume.Spec
		if readOnly := s.NFS != nil && s.NFS.ReadOnly || s.CSI != nil && s.CSI.ReadOnly; !readOnly && !isLocalPath(volume) {
			shared = append(shared, "PersistentVolume "+volume.Name)
		}
	}
	for object := range each[runtime.Object](all) {
		meta, spec := futurePods(object)
		for _, volume := range stored.WrittenOutside(&spec) {
			shared = append(shared, fmt.Sprintf("volume %s of %s %s/%s", volume, stored.KindOf(object).Kind, meta.Namespace, meta.Name))
		}
	}
	return shared
}

// futurePods returns the metadata and pod spec of a Pod or workload. It returns zero values if the object will run no
// more pods.
func futurePods(object runtime.Object) (metav1.ObjectMeta, v1.PodSpec) {
	switch o := object.(type) {
	case *v1.Pod:
		if !pods.IsTerminal(o) {
			return o.ObjectMeta, o.Spec
		}
	case *batchv1.Job:
		if o.Status.CompletionTime == nil {
			return o.ObjectMeta, o.Spec.Template.Spec
		}
	case *batchv1.CronJob:
		return o.ObjectMeta, o.Spec.JobTemplate.Spec.Template.Spec
	case *appsv1.Deployment:
		return o.ObjectMeta, o.Spec.Template.Spec
	case *appsv1.StatefulSet:
		return o.ObjectMeta, o.Spec.Template.Spec
	case *appsv1.DaemonSet:
		return o.ObjectMeta, o.Spec.Template.Spec
	}
	return metav1.ObjectMeta{}, v1.PodSpec{}
}
