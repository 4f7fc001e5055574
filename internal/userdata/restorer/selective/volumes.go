package selective

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/cluster/access/connect"
	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/archive"
)

// This file gives the claims of a namespace their volumes. The volume of a missing claim is written first, reserved for the
// claim's name. It gets its data in that state, and the claim's UID only when the claim is there.

// clusterVolumes indexes the cluster's PersistentVolumes.
type clusterVolumes struct {
	byName map[string]*v1.PersistentVolume
	// reserved has those that an unfinished restore has written in the namespace, by the names of their claims.
	reserved map[string]*v1.PersistentVolume
	sources  map[string]bool
}

func sourceOf(volume *v1.PersistentVolume) string {
	return volume.Spec.PersistentVolumeSource.String() + volume.Spec.NodeAffinity.String()
}

func (n *namespaceRestore) listVolumes() (all clusterVolumes, _ error) {
	list, err := connect.ListAll(n.ctx, n.Cluster.API.CoreV1().PersistentVolumes().List)
	if err != nil {
		return all, err
	}
	all = clusterVolumes{map[string]*v1.PersistentVolume{}, map[string]*v1.PersistentVolume{}, map[string]bool{}}
	for i := range list.Items {
		volume := &list.Items[i]
		volume.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "PersistentVolume"}
		all.byName[volume.Name] = volume
		all.sources[sourceOf(volume)] = true

		ref := volume.Spec.ClaimRef
		isReserved := ref != nil && ref.Namespace == n.AsNamespace && ref.UID == "" && volume.DeletionTimestamp == nil
		if isReserved && volume.Annotations[restoring.FromAnnotation] != "" {
			all.reserved[ref.Name] = volume
		}
	}
	return all, nil
}

// How long, and how often, the command looks at a volume that is about to be deleted.
const deletionTimeout, volumePollInterval = 10 * time.Second, 250 * time.Millisecond

// awaitVolumes lists the volumes once those of deleted claims are gone, and the fences of a killed restore have expired.
func (n *namespaceRestore) awaitVolumes(p *plan) (clusterVolumes, error) {
	for began := time.Now(); ; {
		all, err := n.listVolumes()
		var mustWait bool
		for _, s := range p.steps {
			if claim, ok := s.Object.(*v1.PersistentVolumeClaim); ok {
				isLeaving := s.action == create && isBeingDeleted(all.byName[claim.Spec.VolumeName], claim.UID)
				mustWait = mustWait || relocation.Holder(all.reserved[claim.Name]) != "" || isLeaving && time.Since(began) < deletionTimeout
			}
		}
		if err != nil || !mustWait {
			return all, err
		}
		if !pace.Sleep(n.ctx, volumePollInterval) {
			return all, n.ctx.Err()
		}
	}
}

// isBeingDeleted reports whether a volume is on its way out, now that a claim is gone. It accepts nil.
func isBeingDeleted(volume *v1.PersistentVolume, claim types.UID) bool {
	if volume == nil {
		return false
	}
	isOwn := volume.Spec.ClaimRef != nil && volume.Spec.ClaimRef.UID == claim
	isReclaimed := volume.Spec.PersistentVolumeReclaimPolicy != v1.PersistentVolumeReclaimRetain && volume.Status.Phase != v1.VolumeFailed
	return volume.DeletionTimestamp != nil || isOwn && isReclaimed
}

// prepareVolumes decides how each claim gets its volume and its data.
func (n *namespaceRestore) prepareVolumes(p *plan, saved map[string]userdata.Volume, info archive.Info) (err error) {
	if n.volumes, err = n.awaitVolumes(p); err != nil {
		return err
	}
	for i, s := range p.steps {
		if _, isClaim := s.Object.(*v1.PersistentVolumeClaim); !isClaim || s.action == omit || p.isLeftToController(s) {
			continue
		}
		if err := n.prepareVolume(n.items[i], s, saved, info); err != nil {
			return fmt.Errorf("claim %s/%s: %w", n.AsNamespace, s.GetName(), err)
		}
	}
	return nil
}

func (n *namespaceRestore) prepareVolume(it *item, s *step, volumes map[string]userdata.Volume, info archive.Info) error {
	claim, saved := it.Object.(*v1.PersistentVolumeClaim), it.saved.(*v1.PersistentVolumeClaim)
	volume, isBound := volumeOf(saved, volumes)
	hasData := isBound && volume.Place == userdata.InStorage
	reserved := n.volumes.reserved[claim.Name]
	live, exists := s.live.Object.(*v1.PersistentVolumeClaim)
	isUnfinished := exists && !s.isNewer && reserved != nil && live.Spec.VolumeName == reserved.Name

	switch {
	case isUnfinished:
		it.volume = reserved
	case exists && n.isNew && missingdata.Reason(live) == "": // it has this backup's data
	case exists && hasData:
		return n.prepareClaim(saved, claim.Name, volumes, info)
	case exists:
	case hasData:
		return n.prepareData(it, volume, info)
	case saved.Spec.VolumeName == "":
		if selected := claim.Annotations[storagehelpers.AnnSelectedNode]; selected != "" && n.nodes[selected] == nil {
			delete(claim.Annotations, storagehelpers.AnnSelectedNode)
			it.note(hasOtherNode)
		}
	case n.isCopy():
		claim.Spec.VolumeName = "not-in-backup-" + string(saved.UID)
		n.lacks(it, "waits for a volume named "+claim.Spec.VolumeName+": the original's is not in the backup")
	case isBound:
		return n.prepareForeign(it, volume)
	}
	return nil
}

// prepareData is for a missing claim whose data the backup should have.
func (n *namespaceRestore) prepareData(it *item, saved userdata.Volume, info archive.Info) error {
	claim := it.Object.(*v1.PersistentVolumeClaim)
	missingdata.Release(claim)
	volume := n.volumes.reserved[claim.Name]
	if volume == nil || !relocation.IsBuiltIn(volume) {
		volume = n.reserve(saved.Object, claim)
		n.chooseName(volume, claim)

		// It must not outlive an abandoned restore: a later namespace of that name would get its data.
		volume.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Namespace", Name: n.namespace.Name, UID: n.namespace.UID}}
	} else {
		saved.Node = cmp.Or(userdata.Classify([]v1.PersistentVolume{*volume}, n.nodeList)[0].Node, saved.Node)
	}
	if claim.Spec.VolumeName = volume.Name; volume.Name != saved.Name && !n.isCopy() {
		it.note(hasOtherVolume)
	}
	it.volume = volume

	node := saved.Node
	if isFilled := volume.Annotations[relocation.RestoredFrom] == n.backup; !isFilled || cmp.Or(n.ToNode, node) != node {
		incoming, err := n.data.AddVolume(volume, node)
		if err != nil {
			return err
		}
		node = incoming.Node()
		n.incoming[it] = &pendingClaim{Incoming: incoming}
		n.pending[idOf(saved, info)] = n.incoming[it]
	}

	if selected := claim.Annotations[storagehelpers.AnnSelectedNode]; selected != "" && selected != node {
		claim.Annotations[storagehelpers.AnnSelectedNode] = node
		it.note(hasOtherNode)
	}
	return nil
}

// reserve returns a saved volume as it is written before its claim.
func (n *namespaceRestore) reserve(saved *v1.PersistentVolume, claim *v1.PersistentVolumeClaim) *v1.PersistentVolume {
	volume := saved.DeepCopy()
	relocation.Lift(volume)
	for _, key := range []string{relocation.Copy, relocation.SpareCopy, relocation.RestoredFrom} {
		delete(volume.Annotations, key)
	}
	metav1.SetMetaDataAnnotation(&volume.ObjectMeta, restoring.FromAnnotation, n.backup)
	volume.ResourceVersion = ""
	volume.OwnerReferences = nil
	volume.DeletionTimestamp = nil
	volume.DeletionGracePeriodSeconds = nil
	volume.Spec.ClaimRef = referenceTo(claim, "")
	volume.Status.Phase = v1.VolumeAvailable
	return volume
}

// chooseName renames the volume of a copy, and one whose name another has.
func (n *namespaceRestore) chooseName(volume *v1.PersistentVolume, claim *v1.PersistentVolumeClaim) {
	if n.isCopy() {
		volume.Name = localpath.VolumeName(claim)
		volume.UID = uuid.NewUUID()
	}
	other := n.volumes.byName[volume.Name]
	if other == nil {
		return
	}
	volume.UID = uuid.NewUUID()
	volume.Name = "pvc-" + string(volume.UID)

	// A retained volume has later data. It would become available if it saw its claim bound to another.
	if ref := other.Spec.ClaimRef; ref != nil && ref.UID == claim.UID {
		n.released = append(n.released, patchOf(other, fields{"spec": fields{"claimRef": fields{"uid": uuid.NewUUID()}}}))
	}
}

// prepareForeign is for a missing claim whose data no backup has. It gets the same volume again, and so never starts empty.
func (n *namespaceRestore) prepareForeign(it *item, saved userdata.Volume) error {
	claim := it.Object.(*v1.PersistentVolumeClaim)
	live := n.volumes.byName[saved.Name]
	isRetained := saved.Object.Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimRetain

	switch {
	case isBeingDeleted(live, claim.UID):
		return fmt.Errorf("its volume %s is being deleted: repeat the command when that is gone, or has the reclaim policy Retain", live.Name)
	case live == nil && (!isRetained || n.volumes.sources[sourceOf(saved.Object)]):
		n.lacks(it, "waits for the volume "+saved.Name+", which is gone, and not in the backup")
		return nil
	case live != nil && !isOffered(live, claim):
		n.lacks(it, "waits for the volume "+saved.Name+", which another claim has")
		return nil
	case live == nil:
		it.volume = n.reserve(saved.Object, claim)
	default:
		it.volume = live
	}

	n.Cluster.Notify.Infof("%s gets the retained volume %s again, with its present data", saved.Claim, saved.Name)
	if isNew := live == nil || live == n.volumes.reserved[claim.Name]; isNew && saved.Place == userdata.AtLocalPath {
		missingdata.Hold(claim, "its volume had been deleted") // its node releases it if the directory has data
		it.note(awaitsVolume)
	}
	return nil
}

// isOffered reports whether a volume is free, or has last belonged to a claim of that name.
func isOffered(volume *v1.PersistentVolume, claim *v1.PersistentVolumeClaim) bool {
	ref := volume.Spec.ClaimRef
	if ref == nil || ref.UID == claim.UID {
		return true
	}
	isKept := ref.UID == "" || volume.Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimRetain
	return isKept && ref.Namespace == claim.Namespace && ref.Name == claim.Name
}

// lacks makes a claim wait for the volume that it names.
func (n *namespaceRestore) lacks(it *item, text string) {
	claim := it.Object.(*v1.PersistentVolumeClaim)
	delete(claim.Annotations, storagehelpers.AnnBindCompleted)
	delete(claim.Annotations, storagehelpers.AnnBoundByController)
	claim.Status = v1.PersistentVolumeClaimStatus{Phase: v1.ClaimPending}
	it.note(awaitsVolume)
	n.result.Lacking = append(n.result.Lacking, claim.Namespace+"/"+claim.Name+" "+text)
}

// holdClaims keeps pods from starting on the claims whose data the backup has turned out to lack.
func (n *namespaceRestore) holdClaims() {
	for it, incoming := range n.incoming {
		switch owner := metav1.GetControllerOf(it); {
		case incoming.Missing == "":
		case owner != nil && owner.Kind == "Pod":
			it.omit(getsAnotherClaim)
			it.volume = nil
			n.result.Lacking = slices.DeleteFunc(n.result.Lacking, func(text string) bool { return text == incoming.Key()+": "+incoming.Missing })
		default:
			missingdata.Hold(it.Object.(*v1.PersistentVolumeClaim), incoming.Missing)
			it.note(awaitsVolume)
		}
	}
}
