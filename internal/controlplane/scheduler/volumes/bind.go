package volumes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/controlplane/scheduler"
)

// reservation holds the volumes reserved for a pod on its chosen node.
type reservation struct {
	*Binder
	node        *v1.Node
	volumes     []*v1.PersistentVolume      // volumes with claimRef set; volumes[i] is for matched[i]
	matched     []*v1.PersistentVolumeClaim // claims matched to existing volumes
	toProvision []*v1.PersistentVolumeClaim // claims annotated with the selected node, for dynamic provisioning
}

var _ scheduler.Reservation = (*reservation)(nil)

// Release discards the in-memory volume and claim bindings that were assumed for the pod.
func (r *reservation) Release() {
	r.assumedVolumes.Forget(r.volumes...)
	r.assumedClaims.Forget(r.toProvision...)
}

// Bind writes the reserved volume and claim bindings to the API and waits until every claim is bound.
func (r *reservation) Bind(ctx context.Context) error {
	for _, v := range r.volumes {
		if _, err := r.client.CoreV1().PersistentVolumes().Update(ctx, v, metav1.UpdateOptions{}); err != nil {
			return fmt.Errorf("bind volume %s: %w", v.Name, err)
		}
	}
	for _, claim := range r.toProvision {
		if err := r.selectNode(ctx, claim); err != nil {
			return fmt.Errorf("select node for claim %s: %w", claim.Name, err)
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, bindTimeout, errors.New("binding volumes: timed out waiting for the condition"))
	defer cancel()
	for {
		change := r.Next() // subscribe before checking, so that no change is missed
		bound, err := r.allBound()
		if bound || err != nil {
			return err
		}
		select {
		case <-change:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// selectNode sets a claim's selected-node annotation. It uses a patch, because the volume controller may update
// the claim concurrently.
func (r *reservation) selectNode(ctx context.Context, claim *v1.PersistentVolumeClaim) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"uid":         claim.UID,
		"annotations": map[string]string{storagehelpers.AnnSelectedNode: r.node.Name},
	}})
	if err != nil {
		return err
	}
	_, err = r.client.CoreV1().PersistentVolumeClaims(claim.Namespace).Patch(ctx, claim.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

func (r *reservation) allBound() (bool, error) {
	all := true
	for i, claim := range r.matched {
		now, err := r.current(claim)
		if err != nil {
			return false, err
		}
		v := r.volumeNamed(r.volumes[i].Name)
		if v == nil {
			return false, fmt.Errorf("volume %s is gone", r.volumes[i].Name)
		}
		if v.Spec.ClaimRef == nil && r.assumedVolumes.Latest(v) == v {
			return false, fmt.Errorf("volume %s is no longer reserved for claim %s", v.Name, claim.Name)
		}
		all = all && isFullyBound(now)
	}
	for _, claim := range r.toProvision {
		bound, err := r.provisioned(claim)
		if err != nil {
			return false, err
		}
		all = all && bound
	}
	return all, nil
}

// current returns the claim from the informer's cache, or an error if it was deleted.
func (r *reservation) current(claim *v1.PersistentVolumeClaim) (*v1.PersistentVolumeClaim, error) {
	now, err := r.claims.PersistentVolumeClaims(claim.Namespace).Get(claim.Name)
	if err == nil && now.UID != claim.UID {
		err = apierrors.NewNotFound(v1.Resource("persistentvolumeclaims"), claim.Name)
	}
	return now, err
}

// provisioned reports whether the provisioner has created the claim's volume. It returns an error if the node
// can't access the volume, or if the provisioner has removed the selected node from the claim because it can't
// provision there.
func (r *reservation) provisioned(claim *v1.PersistentVolumeClaim) (bool, error) {
	now, err := r.current(claim)
	if err != nil {
		return false, err
	}
	if r.assumedClaims.Latest(now) != now {
		return false, nil // the informer does not show the patch yet
	}
	if now.Annotations[storagehelpers.AnnSelectedNode] != r.node.Name {
		return false, fmt.Errorf("provisioning failed for PVC %q", claim.Name)
	}
	if v := r.volumeNamed(now.Spec.VolumeName); v != nil {
		if err := storagehelpers.CheckNodeAffinity(v, r.node.Labels); err != nil {
			return false, fmt.Errorf("pv %q node affinity doesn't match node %q: %w", v.Name, r.node.Name, err)
		}
	}
	return isFullyBound(now), nil
}
