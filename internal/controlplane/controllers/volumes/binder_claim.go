package volumes

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	storagehelpers "k8s.io/component-helpers/storage/volume"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/missingdata"
)

// claimView is the cluster state that determines how a PersistentVolumeClaim is bound.
type claimView struct {
	claim *v1.PersistentVolumeClaim
	// class is the claim's storage class, or nil if it has none or the class does not exist.
	class *storagev1.StorageClass
	// defaultClass applies to claims without a class. It may be empty.
	defaultClass string
	// volume is the volume in the claim's spec.volumeName, or nil if that field is empty or the volume does not exist.
	volume *v1.PersistentVolume
	// volumes lists the candidate volumes for the claim.
	volumes []*v1.PersistentVolume
	// waiting holds the names of unscheduled pods that use the claim.
	waiting []string
	// rancher is true if the built-in provisioner replaces Rancher's.
	rancher bool
	// deletedNode is set if the only node with the claim's volume has just been deleted.
	deletedNode *v1.Node
}

// planClaim computes the desired state of a claim and its volume.
func planClaim(view claimView) (binderOutcome, error) {
	_, complete := view.claim.Annotations[storagehelpers.AnnBindCompleted]
	switch {
	case complete:
		return planBound(view)
	case view.claim.Spec.VolumeName != "":
		return planRequested(view)
	default:
		return planUnbound(view)
	}
}

// planBound checks whether a bound claim still has its volume.
func planBound(view claimView) (binderOutcome, error) {
	claim, volume := view.claim, view.volume
	switch {
	case claim.Spec.VolumeName == "":
		return lost(claim, "ClaimLost", "Bound claim has lost reference to PersistentVolume. Data on the volume is lost!"), nil
	case volume == nil:
		return lost(claim, "ClaimLost", "Bound claim has lost its PersistentVolume. Data on the volume is lost!"), nil
	case volume.Spec.ClaimRef != nil && volume.Spec.ClaimRef.UID != claim.UID:
		return lost(claim, "ClaimMisbound", "Two claims are bound to the same volume, this one is bound incorrectly"), nil
	case missingdata.Reason(claim) != "":
		o := binderOutcome{claim: withoutVolume(claim, v1.ClaimPending)}
		o.addEvent(v1.EventTypeWarning, "DataMissing", fmt.Sprintf("The claim stays unbound, because %s. To start it empty, run: %s",
			missingdata.Reason(claim), missingdata.Remedy(claim.Namespace, claim.Name)))
		return o, nil
	case view.deletedNode != nil:
		held := withoutVolume(claim, v1.ClaimPending)
		missingdata.Hold(held, "its data was on node "+view.deletedNode.Name+", which was removed")
		return binderOutcome{claim: held}, nil
	}
	return bind(volume, claim)
}

func lost(claim *v1.PersistentVolumeClaim, reason, message string) (o binderOutcome) {
	if claim.Status.Phase == v1.ClaimLost {
		return binderOutcome{}
	}
	o.claim = withoutVolume(claim, v1.ClaimLost)
	o.addEvent(v1.EventTypeWarning, reason, message)
	return o
}

// planRequested handles an unbound claim that sets spec.volumeName.
func planRequested(view claimView) (binderOutcome, error) {
	claim, volume := view.claim, view.volume
	pending := binderOutcome{claim: withoutVolume(claim, v1.ClaimPending)}
	switch {
	case volume == nil:
		return pending, nil
	case storagehelpers.IsVolumeBoundToClaim(volume, claim):
		return bind(volume, claim)
	case volume.Spec.ClaimRef != nil:
		pending.addEvent(v1.EventTypeWarning, "FailedBinding", fmt.Sprintf("volume %q already bound to a different claim.", volume.Name))
		return pending, nil
	}
	if err := satisfies(volume, claim); err != nil {
		pending.addEvent(v1.EventTypeWarning, "VolumeMismatch", fmt.Sprintf("Cannot bind to requested volume %q: %s", volume.Name, err))
		return pending, nil
	}
	return bind(volume, claim)
}

// satisfies returns an error if a volume does not meet the claim's requirements.
func satisfies(volume *v1.PersistentVolume, claim *v1.PersistentVolumeClaim) error {
	want, have := claim.Spec.Resources.Requests[v1.ResourceStorage], volume.Spec.Capacity[v1.ResourceStorage]
	switch {
	case volume.DeletionTimestamp != nil:
		return fmt.Errorf("the volume is marked for deletion %q", volume.Name)
	case have.Cmp(want) < 0:
		return errors.New("requested PV is too small")
	case storagehelpers.GetPersistentVolumeClass(volume) != storagehelpers.GetPersistentVolumeClaimClass(claim):
		return errors.New("storageClassName does not match")
	case ptr.Deref(volume.Spec.VolumeAttributesClassName, "") != ptr.Deref(claim.Spec.VolumeAttributesClassName, ""):
		return errors.New("volumeAttributesClassName does not match")
	case storagehelpers.CheckVolumeModeMismatches(&claim.Spec, &volume.Spec):
		return errors.New("incompatible volumeMode")
	case !storagehelpers.CheckAccessModes(claim, volume):
		return errors.New("incompatible accessMode")
	}
	return nil
}

// planUnbound handles a claim that accepts any suitable volume.
func planUnbound(view claimView) (binderOutcome, error) {
	claim := view.claim
	waits := view.class != nil && ptr.Deref(view.class.VolumeBindingMode, storagev1.VolumeBindingImmediate) == storagev1.VolumeBindingWaitForFirstConsumer
	volume, err := bestMatch(view, waits)
	if err != nil {
		return binderOutcome{}, err
	}
	if volume != nil {
		return bind(volume, claim)
	}
	if view.defaultClass != "" && !storagehelpers.PersistentVolumeClaimHasClass(claim) {
		o := binderOutcome{claim: claim.DeepCopy(), defaulted: true}
		o.claim.Spec.StorageClassName = &view.defaultClass
		return o, nil
	}
	switch {
	case waits && !storagehelpers.IsDelayBindingProvisioning(claim):
		return waitForConsumer(view), nil
	case storagehelpers.GetPersistentVolumeClaimClass(claim) != "":
		return provision(view), nil
	}
	o := binderOutcome{claim: withoutVolume(claim, v1.ClaimPending)}
	o.addEvent(v1.EventTypeNormal, "FailedBinding", "no persistent volumes available for this claim and no storage class is set")
	return o, nil
}

// bestMatch returns the volume that is pre-bound to the claim, if any. Otherwise it picks a suitable volume, preferring
// the fewest access modes and then the smallest size.
func bestMatch(view claimView, waits bool) (*v1.PersistentVolume, error) {
	byModes := map[int][]*v1.PersistentVolume{}
	var reserved []*v1.PersistentVolume
	for _, v := range view.volumes {
		if !storagehelpers.CheckAccessModes(view.claim, v) {
			continue
		}
		if storagehelpers.IsVolumeBoundToClaim(v, view.claim) {
			reserved = append(reserved, v)
		}
		byModes[len(v.Spec.AccessModes)] = append(byModes[len(v.Spec.AccessModes)], v)
	}
	groups := [][]*v1.PersistentVolume{reserved}
	for _, count := range slices.Sorted(maps.Keys(byModes)) {
		groups = append(groups, byModes[count])
	}
	for _, group := range groups {
		if found, err := storagehelpers.FindMatchingVolume(view.claim, group, nil, nil, waits, true); found != nil || err != nil {
			return found, err
		}
	}
	return nil, nil
}

func waitForConsumer(view claimView) binderOutcome {
	o := binderOutcome{claim: withoutVolume(view.claim, v1.ClaimPending)}
	switch len(view.waiting) {
	case 0:
		o.addEvent(v1.EventTypeNormal, "WaitForFirstConsumer", "waiting for first consumer to be created before binding")
	case 1:
		o.addEvent(v1.EventTypeNormal, "WaitForPodScheduled", fmt.Sprintf("waiting for pod %s to be scheduled", view.waiting[0]))
	default:
		o.addEvent(v1.EventTypeNormal, "WaitForPodScheduled", fmt.Sprintf("waiting for pods %s to be scheduled", strings.Join(view.waiting, ",")))
	}
	return o
}

// runsRanchersProvisioner recognizes the provisioner by its image, because its manifest and its charts differ in all names.
func runsRanchersProvisioner(d *appsv1.Deployment) bool {
	return slices.ContainsFunc(d.Spec.Template.Spec.Containers, func(c v1.Container) bool {
		return strings.Contains(c.Image, "local-path-provisioner")
	})
}

// provision requests dynamic provisioning by setting the claim annotations that the external provisioner watches.
func provision(view claimView) binderOutcome {
	o := binderOutcome{claim: withoutVolume(view.claim, v1.ClaimPending)}
	name := storagehelpers.GetPersistentVolumeClaimClass(view.claim)
	switch {
	case view.class == nil:
		o.addEvent(v1.EventTypeWarning, "ProvisioningFailed", fmt.Sprintf("storageclass.storage.k8s.io %q not found", name))
		return o
	case strings.HasPrefix(view.class.Provisioner, "kubernetes.io/"):
		o.addEvent(v1.EventTypeWarning, "ProvisioningFailed", "no volume plugin matched name: "+view.class.Provisioner)
		return o
	}
	o.provisioner = view.class.Provisioner
	if o.claim.Annotations == nil {
		o.claim.Annotations = map[string]string{}
	}
	// As with CSI migration, the annotations name the replacement, so that the class's provisioner ignores the claim.
	provisioner := view.class.Provisioner
	if view.rancher && provisioner == localpath.RancherProvisioner {
		provisioner = localpath.Provisioner
	}
	o.claim.Annotations[storagehelpers.AnnStorageProvisioner] = provisioner
	o.claim.Annotations[storagehelpers.AnnBetaStorageProvisioner] = provisioner
	o.addEvent(v1.EventTypeNormal, "ExternalProvisioning", fmt.Sprintf("Waiting for a volume to be created either by the external provisioner '%s' "+
		"or manually by the system administrator. If volume creation is delayed, please verify that the provisioner is running and correctly registered.",
		provisioner))
	return o
}
