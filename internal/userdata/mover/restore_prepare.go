package mover

import (
	"cmp"
	"errors"
	"fmt"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/userdata"
)

// KeptError means that a claim exists, and keeps its data.
type KeptError struct {
	Reason string
	// IsRestored means that the data is from the same backup, although pods may have changed it since.
	IsRestored bool
}

func (e KeptError) Error() string { return e.Reason }

// Add prepares a node for the data of a claim. wanted is the claim to create if there is none of its name, and saved is
// its volume in the backup.
func (r *Restore) Add(wanted *v1.PersistentVolumeClaim, saved userdata.Volume) (_ *Incoming, err error) {
	present, err := r.read(r.ctx, keyOf(wanted))
	if err != nil {
		return nil, r.explain(err)
	}
	c := &Incoming{wanted: wanted, live: present.claim}
	c.claim = keyOf(wanted)
	c.annotations = map[string]string{relocation.RestoredFrom: r.options.Backup}

	node := saved.Node
	switch volume := present.volume; {
	case c.live != nil && c.live.DeletionTimestamp != nil:
		return nil, errors.New("it is being deleted: repeat the command when it is gone")
	case volume != nil:
		node = volume.Node
		err = r.planReplacement(c, volume)
	default:
		err = r.planVolume(c, saved.Object)
	}
	if err != nil {
		return nil, err
	}

	if c.to, err = r.chooseNode(node); err != nil {
		return nil, err
	}
	if c.keepsOld == c.to.Name {
		c.keepsOld = ""
	}
	if err := r.stage(&c.newCopy); err != nil {
		return nil, r.explain(err)
	}
	// The new volume would give the claim that directory, whose name the claim's users may have chosen.
	if c.isNew && c.target.Exists {
		return nil, fmt.Errorf("node %s has a directory %s that no volume owns: move it away, or delete the claim", c.to.Name, c.volume.Name)
	}
	if !r.options.Overwrite && c.to.Name != node {
		if err := r.checkExisting(&c.newCopy); err != nil {
			return nil, r.explain(err)
		}
	}
	r.routeRestore(&c.newCopy)
	r.claims = append(r.claims, c)
	return c, nil
}

func (r *Restore) chooseNode(earlier string) (*v1.Node, error) {
	name := cmp.Or(r.options.ToNode, earlier)
	if r.node(name) == nil && len(r.nodes) == 1 {
		name = r.nodes[0].Name
	}
	node, err := r.target(name)
	if err != nil {
		return nil, fmt.Errorf("%w: choose another with --to-node", err)
	}
	return node, nil
}

// planVolume is for a claim without a volume. Its node and path follow in Finish.
func (r *Restore) planVolume(c *Incoming, saved *v1.PersistentVolume) error {
	claim := cmp.Or(c.live, c.wanted)
	name := cmp.Or(claim.Spec.VolumeName, "pvc-"+string(uuid.NewUUID()))
	if _, err := r.API.CoreV1().PersistentVolumes().Get(r.ctx, name, metav1.GetOptions{}); err == nil {
		return fmt.Errorf("it asks for the volume %s, which is not bound to it", name)
	} else if !apierrors.IsNotFound(err) {
		return err
	}

	c.isNew = true
	c.volume = &v1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{
			Name: name, Labels: saved.Labels, Annotations: map[string]string{storagehelpers.AnnDynamicallyProvisioned: localpath.Provisioner},
		},
		Spec: *saved.Spec.DeepCopy(),
	}
	c.volume.Spec.AccessModes = claim.Spec.AccessModes
	c.volume.Spec.StorageClassName = storagehelpers.GetPersistentVolumeClaimClass(claim)
	c.volume.Spec.Capacity = v1.ResourceList{v1.ResourceStorage: claim.Spec.Resources.Requests[v1.ResourceStorage]}
	return nil
}

// planReplacement is for a claim with a volume. Without Overwrite, it accepts one whose data or node is lost.
func (r *Restore) planReplacement(c *Incoming, volume *userdata.Volume) error {
	c.volume = volume.Object
	if volume.Place != userdata.InStorage || len(volume.Nodes) > 1 {
		return KeptError{Reason: "its volume " + volume.Name + " is not one that proa has provisioned on one node"}
	}
	state, isSilent, err := r.examine(volume)
	switch {
	case err != nil:
		return err
	case isSilent && r.options.ToNode == "":
		return KeptError{Reason: "its node " + volume.Node + " does not respond: if that host is lost, choose another node with --to-node"}
	case isSilent:
		return r.abandon(&c.newCopy, volume)
	case !state.InUse && (!state.Exists || missingdata.Reason(c.live) != ""):
		return nil
	case r.options.Overwrite:
		c.from = volume.Node
		c.keepsOld = volume.Node
		return r.checkEvictable(r.ctx, r.pods.usersOf(c.claim))
	}
	isInPlace := cmp.Or(r.options.ToNode, volume.Node) == volume.Node
	return KeptError{
		Reason:     "it has data on node " + volume.Node + ": to replace that and set it aside, add --overwrite",
		IsRestored: volume.Object.Annotations[relocation.RestoredFrom] == r.options.Backup && isInPlace,
	}
}
