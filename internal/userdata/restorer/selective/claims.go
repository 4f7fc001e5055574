package selective

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/userdata"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/delta"
	"github.com/proa-project/proa/internal/userdata/mover"
)

// pendingClaim is a claim that waits for the backup's data.
type pendingClaim struct {
	*mover.Incoming
	hasData bool // which the restore is to replace
	size    int64
}

// prepareClaim decides how a claim gets its data. It sets the outcome of one that package mover creates.
func (r *restore) prepareClaim(it item, volumes map[string]userdata.Volume, info archive.Info) error {
	var saved, wanted v1.PersistentVolumeClaim
	convert := runtime.DefaultUnstructuredConverter.FromUnstructured
	if err := errors.Join(convert(it.saved.Object, &saved), convert(it.object.Object, &wanted)); err != nil {
		return err
	}

	volume, isBound := volumeOf(&saved, volumes)
	if !isBound || volume.Place != userdata.InStorage {
		if r.Claim != "" {
			return errors.New("the backup lacks its data, because it had no volume that proa has provisioned")
		}
		r.prepareForeign(it, &saved, volume, isBound)
		return nil
	}

	r.outcomes[it.object] = kept
	wanted.Spec.VolumeName = ""
	wanted.Spec.DataSource = nil
	wanted.Spec.DataSourceRef = nil
	claim, err := r.data.Add(&wanted, volume)
	switch keeps, isKept := errors.AsType[mover.KeptError](err); {
	case isKept && keeps.IsRestored:
		r.Cluster.Notify.Infof("%s/%s was restored from this backup before; --overwrite does that again", wanted.Namespace, wanted.Name)
	case isKept && r.Claim == "":
		r.Cluster.Notify.Infof("%s/%s is unchanged, because %v", wanted.Namespace, wanted.Name, err)
	case err != nil:
		return err
	default:
		r.pending[idOf(volume, info)] = &pendingClaim{Incoming: claim, hasData: claim.HasData()}
	}
	return nil
}

// receiverOf returns where a volume of the backup goes, or nil if no claim waits for it.
func (r *restore) receiverOf(id archive.VolumeID) *receiver {
	claim := r.pending[id]
	if claim == nil {
		return nil
	}
	return &receiver{open: func() (delta.Filler, error) { return r.data.Receive(claim.Incoming) }}
}

// checkRestarts rejects a restore that would undo an upgrade while its pods run. Their controllers would start the later
// release on the restored data, which that may convert, before they act on the restored workloads.
func (r *restore) checkRestarts(savedImages map[string]bool) error {
	if r.Claim != "" || !r.Overwrite {
		return nil
	}
	for _, claim := range r.pending {
		if err := checkImages(r.data.PodsToRestart(claim.Incoming), savedImages); err != nil {
			return fmt.Errorf("claim %s: %w", claim.Key(), err)
		}
	}
	return nil
}

func checkImages(pods []*v1.Pod, saved map[string]bool) error {
	for _, pod := range pods {
		for _, container := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			if !saved[container.Image] {
				return fmt.Errorf("pod %s would start on the backup's data with the image %q, which the backup does not use: "+
					"scale its workload to 0, and repeat the command", pod.Name, container.Image)
			}
		}
	}
	return nil
}

// prepareForeign is for a claim whose data no backup has. It asks for the same volume again, and so never starts empty.
// A copy asks for one that does not exist.
func (r *restore) prepareForeign(it item, saved *v1.PersistentVolumeClaim, volume userdata.Volume, isBound bool) {
	switch {
	case saved.Spec.VolumeName == "":
	case r.AsNamespace != r.Namespace:
		name := "not-in-backup-" + string(saved.UID)
		_ = unstructured.SetNestedField(it.object.Object, name, "spec", "volumeName") // the spec is a map
		r.result.Lacking = append(r.result.Lacking, fmt.Sprintf("%s/%s waits for a volume named %s: the original's is not in the backup",
			r.AsNamespace, saved.Name, name))
	case isBound:
		if reason := missingdata.Reason(saved); reason != "" { // its node releases it if the volume has data by now
			_ = unstructured.SetNestedField(it.object.Object, reason, "metadata", "annotations", missingdata.Annotation) // those are a map
		}
		r.foreign = append(r.foreign, volume)
	}
}

// prepareFromVolumes is for the backup of an agent, which has no objects. The cluster's own name the claim's directory.
func (r *restore) prepareFromVolumes(info archive.Info) error {
	if r.Claim == "" {
		return fmt.Errorf("the backup has only the volumes of node %s: restore one with --claim", info.Node)
	}
	core := r.Cluster.API.CoreV1()
	claim, err := core.PersistentVolumeClaims(r.Namespace).Get(r.ctx, r.Claim, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("the backup has only volumes, so the claim must exist: %w", err)
	}
	all, err := userdata.Fetch(r.ctx, r.Cluster.API, metav1.ListOptions{})
	if err != nil {
		return err
	}
	volumes := map[string]userdata.Volume{}
	for _, volume := range all {
		volume.Nodes = nil // it may have moved since
		volumes[volume.Name] = volume
	}

	claim.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: claimKind}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(claim)
	if err != nil {
		return err
	}
	return r.prepareObjects([]*unstructured.Unstructured{{Object: fields}}, volumes, info)
}

// checkData notes what the backup has of each claim. Only its end has that record.
func (r *restore) checkData(info archive.Info, summaries map[archive.VolumeID]Summary) error {
	var unchanged []string
	var isAnyRestored bool
	for id, claim := range r.pending {
		summary, isPresent := summaries[id]
		record := recordOf(id.Volume, isPresent, info)
		switch {
		case record.State == archive.Changed:
			r.Cluster.Notify.Warnf("the files of %s in the backup are not from one moment: %s", claim.Key(), record.Reason)
			fallthrough
		case record.Saved():
			claim.size = summary.Size
			isAnyRestored = true
		case r.Claim != "":
			return AbsentError(fmt.Sprintf("the backup lacks the data of claim %s/%s (%s: %s)", r.Namespace, r.Claim, record.State, record.Reason))
		default:
			claim.Missing = fmt.Sprintf("its data was not in the backup (%s: %s)", record.State, record.Reason)
			r.result.Lacking = append(r.result.Lacking, claim.Key()+": "+claim.Missing)
			if claim.hasData && record.State != archive.Excluded {
				unchanged = append(unchanged, claim.Key())
			}
		}
	}
	slices.Sort(r.result.Lacking)
	if len(unchanged) > 0 && isAnyRestored && !r.AllowPartial {
		return fmt.Errorf("the backup lacks the data of %s, so pods would start on data of two different times: "+
			"choose another backup, or add --allow-partial", slices.Min(unchanged))
	}
	return nil
}

func (r *restore) restoreClaims() error {
	if err := r.data.Finish(); err != nil {
		return err
	}
	for _, claim := range r.pending {
		if claim.Missing == "" {
			r.result.Claims = append(r.result.Claims, RestoredClaim{Claim: claim.Key(), Node: claim.Node(), Size: claim.size})
		}
	}
	slices.SortFunc(r.result.Claims, func(a, b RestoredClaim) int { return cmp.Compare(a.Claim, b.Claim) })

	if err := r.write(claims, claims); err != nil {
		return err
	}
	for _, volume := range r.foreign {
		if err := r.rebind(volume); err != nil {
			return fmt.Errorf("volume %s: %w", volume.Title(), err)
		}
	}
	return nil
}

// rebind offers a retained volume to the new claim of its old claim's name.
func (r *restore) rebind(saved userdata.Volume) error {
	volumes := r.Cluster.API.CoreV1().PersistentVolumes()
	volume, err := volumes.Get(r.ctx, saved.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		r.result.Lacking = append(r.result.Lacking, saved.Claim+" waits for the volume "+saved.Name+", which is gone, and not in the backup")
		return nil
	} else if err != nil {
		return err
	}

	ref := cmp.Or(volume.Spec.ClaimRef, new(v1.ObjectReference))
	isRetained := volume.Status.Phase == v1.VolumeReleased && volume.Spec.PersistentVolumeReclaimPolicy == v1.PersistentVolumeReclaimRetain
	if !isRetained || ref.Namespace != r.Namespace || ref.Namespace+"/"+ref.Name != saved.Claim {
		return nil
	}
	ref.UID = ""
	ref.ResourceVersion = ""
	r.Cluster.Notify.Infof("%s gets the retained volume %s again, with its present data", saved.Claim, saved.Name)
	_, err = volumes.Update(r.ctx, volume, metav1.UpdateOptions{})
	return err
}
