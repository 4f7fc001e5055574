package mover

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/kube/relocation"
)

// FieldManager owns the fields of the objects that a restore has created.
const FieldManager = "proa-restore"

// RestoreOptions specifies where the data of a backup goes.
type RestoreOptions struct {
	ToNode string // if empty, a claim's present node, or else that in the backup
	// Overwrite replaces the data of claims that have some.
	Overwrite bool
	// Backup identifies the backup in the annotation relocation.RestoredFrom.
	Backup string
}

// Restore gives claims the data of a backup. It changes nothing before Finish. The caller must call Close.
type Restore struct {
	*operation
	options RestoreOptions
	claims  []*Incoming
}

// Incoming is the data for a claim that a Restore has accepted.
type Incoming struct {
	newCopy
	wanted *v1.PersistentVolumeClaim
	live   *v1.PersistentVolumeClaim // nil if it must be created
	isNew  bool                      // the volume must be created

	// Missing, if set before Finish, is why the backup lacks the data. A new claim then waits for it, and any other is unchanged.
	Missing string
}

// Key returns NAMESPACE/NAME.
func (c *Incoming) Key() string { return c.claim }

// Node returns where the claim is restored.
func (c *Incoming) Node() string { return c.to.Name }

// HasData reports whether the claim has data that the restore is to replace.
func (c *Incoming) HasData() bool { return c.from != "" }

// PodsToRestart returns the pods whose controllers will start them again on a claim's new data.
func (r *Restore) PodsToRestart(c *Incoming) []*v1.Pod {
	return slices.DeleteFunc(r.pods.usersOf(c.claim), func(pod *v1.Pod) bool {
		return pod.DeletionTimestamp != nil || metav1.GetControllerOf(pod) == nil
	})
}

// BeginRestore reads the cluster's state.
func (c Cluster) BeginRestore(ctx context.Context, options RestoreOptions) (*Restore, error) {
	cmd, err := c.begin(ctx)
	if err != nil {
		return nil, err
	}
	r := &Restore{operation: cmd.newOperation(ctx), options: options}
	r.declaresOff = c.Force && !options.Overwrite // with that, the flag is about evictions
	if options.ToNode != "" {
		if _, err := r.target(options.ToNode); err != nil {
			r.Close()
			return nil, err
		}
	}
	return r, nil
}

// Close deletes the copies that Finish has not installed.
func (r *Restore) Close() {
	r.end()
	r.pods.stop()
}

// Finish creates the missing claims and volumes, and gives the claims their data. The namespaces must exist.
func (r *Restore) Finish() error {
	// The cutover checks this too, but only after the claims have been created.
	filled := slices.DeleteFunc(slices.Clone(r.claims), func(c *Incoming) bool { return c.Missing != "" })
	if err := r.checkServers(r.ctx, len(filled)); err != nil {
		return r.explain(err)
	}

	last := cutover{operation: r.operation}
	slices.SortFunc(r.claims, func(a, b *Incoming) int { return cmp.Compare(a.claim, b.claim) })
	for _, c := range r.claims {
		if c.isNew {
			if err := r.create(c); err != nil {
				return r.explain(fmt.Errorf("create claim %s: %w", c.claim, err))
			}
		}
		if c.Missing == "" {
			last.copies = append(last.copies, &c.newCopy)
		}
	}
	if err := last.run(); err != nil {
		return err
	}

	for _, c := range r.claims {
		if c.keepsOld != "" && c.Missing == "" {
			r.Notify.Infof("%s: node %s keeps its previous data. While that node is up, %s switches back to it",
				c.claim, c.keepsOld, switchCommand(c.claim, c.keepsOld))
		}
	}
	for _, text := range r.leftBehind(last.copies) {
		r.Notify.Warnf("%s", text)
	}
	return nil
}

// create makes a claim that waits for its data, and a volume without a directory. Both are then as after a loss of data:
// no pod starts, and repeating the restore fills them. The node releases the claim once it has the directory.
func (r *Restore) create(c *Incoming) (err error) {
	claims := r.API.CoreV1().PersistentVolumeClaims(c.wanted.Namespace)
	claim := cmp.Or(c.live, c.wanted).DeepCopy()
	claim.Spec.VolumeName = c.volume.Name
	missingdata.Hold(claim, cmp.Or(c.Missing, "its restore has not finished"))
	if c.live == nil {
		claim, err = claims.Create(r.ctx, claim, metav1.CreateOptions{FieldManager: FieldManager})
	} else {
		claim, err = claims.Update(r.ctx, claim, metav1.UpdateOptions{})
	}
	if err != nil {
		return err
	}

	c.volume.Spec.ClaimRef = &v1.ObjectReference{
		APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID,
	}
	c.volume.Spec.NodeAffinity = localpath.Affinity(c.to)
	*localpath.Path(c.volume) = c.target.Path
	if !relocation.IsBuiltIn(c.volume) { // any other path would be mounted as it is
		return fmt.Errorf("node %s has reported the invalid path %q", c.to.Name, c.target.Path)
	}
	if c.Missing == "" {
		c.volume.Annotations[relocation.RestoredFrom] = r.options.Backup
	}
	c.volume, err = r.API.CoreV1().PersistentVolumes().Create(r.ctx, c.volume, metav1.CreateOptions{})
	return err
}

// leftBehind describes the claims that keep pods from starting on the nodes that have got their other claims.
func (r *Restore) leftBehind(copies []*newCopy) (texts []string) {
	restored := map[string]bool{}
	for _, cp := range copies {
		restored[cp.claim] = true
	}

	examined := map[types.UID]bool{}
	for _, cp := range copies {
		for _, pod := range r.pods.usersOf(cp.claim) {
			if examined[pod.UID] {
				continue
			}
			examined[pod.UID] = true
			for _, key := range slices.DeleteFunc(claimsOf(pod), func(key string) bool { return restored[key] }) {
				other, _ := r.peek(r.ctx, key) // it is only for a warning
				if other.volume != nil && !isEphemeral(other.claim) && storagehelpers.CheckNodeAffinity(other.volume.Object, cp.to.Labels) != nil {
					texts = append(texts, fmt.Sprintf("pod %s cannot start until its claim %s is on node %s too", keyOf(pod), key, cp.to.Name))
				}
			}
		}
	}
	return texts
}
