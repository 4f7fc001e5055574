package selective

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	storagehelpers "k8s.io/component-helpers/storage/volume"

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

var claimKind = v1.SchemeGroupVersion.WithKind("PersistentVolumeClaim").GroupKind()

// prepareClaim decides how a claim gets its data. Package mover creates it if there is none of that name.
func (r *restore) prepareClaim(saved *v1.PersistentVolumeClaim, name string, volumes map[string]userdata.Volume, info archive.Info) error {
	volume, isBound := volumeOf(saved, volumes)
	if !isBound || volume.Place != userdata.InStorage {
		return errors.New("the backup lacks its data, because it had no volume that proa has provisioned")
	}

	wanted := newClaim(saved, r.AsNamespace, name)
	claim, err := r.data.Add(wanted, volume)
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

// newClaim returns a claim like a saved one, as a client would create it.
func newClaim(saved *v1.PersistentVolumeClaim, namespace, name string) *v1.PersistentVolumeClaim {
	claim := saved.DeepCopy()
	claim.ObjectMeta = metav1.ObjectMeta{Namespace: namespace, Name: name, Labels: claim.Labels, Annotations: claim.Annotations}
	for _, key := range []string{
		storagehelpers.AnnBindCompleted, storagehelpers.AnnBoundByController, storagehelpers.AnnSelectedNode,
		storagehelpers.AnnStorageProvisioner, storagehelpers.AnnBetaStorageProvisioner,
	} {
		delete(claim.Annotations, key)
	}
	missingdata.Release(claim)
	claim.Spec.VolumeName = ""
	claim.Spec.DataSource = nil
	claim.Spec.DataSourceRef = nil
	claim.Status = v1.PersistentVolumeClaimStatus{}
	return claim
}

// checkRestarts rejects a restore that would undo an upgrade while its pods run. Their controllers would start the later
// release on the restored data, which that may convert, before they act on the restored workloads.
func (r *restore) checkRestarts(savedImages map[string]bool) error {
	if !r.Overwrite {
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
	return r.prepareOneClaim(claim, volumes, info)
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
	return nil
}
