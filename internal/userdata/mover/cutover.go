package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/sys/pace"
)

// cutover makes new copies the claims' own: all of them, or none. The first is the anchor.
type cutover struct {
	*operation
	copies []*newCopy
	// complete sends the last changes, once the pods have stopped. It may be nil.
	complete func() error

	stopped   map[types.UID]*v1.Pod
	committed bool
}

var (
	errFenceLost = errors.New("its fence has expired")
	errContended = errors.New("another command is moving or restoring it, or has done so meanwhile")
)

// run takes the steps that the package's documentation describes, up to the lifting of the fences.
func (c *cutover) run() error {
	if len(c.copies) == 0 {
		return nil
	}
	err := c.checkServers(c.ctx, len(c.copies))
	if err != nil {
		return c.explain(err)
	}
	for _, step := range []func() error{c.fence, c.rehearse, c.stopPods, c.completeCopies, c.verify, c.commit} {
		if err = c.explain(step()); err != nil {
			break
		}
	}

	// Even Ctrl-C does not interrupt the rest, because pods wait for it.
	ctx := context.WithoutCancel(c.ctx)
	if c.committed = err == nil || c.abort(ctx); !c.committed {
		return err
	}
	if err := c.finish(ctx); err != nil {
		return fmt.Errorf("%w\nThe new copy is the claim's, and the cluster completes the change by itself. Repeat the command to check", err)
	}
	return nil
}

// maxConcurrent limits the requests of a step, which share the commits of etcd and of the nodes' disks.
const maxConcurrent = 16

// each calls do for the copies concurrently, until a call fails.
func each(copies []*newCopy, do func(*newCopy) error) error {
	calls, failed := errgroup.WithContext(context.Background())
	calls.SetLimit(maxConcurrent)
	for _, cp := range copies {
		if failed.Err() == nil {
			calls.Go(func() error { return do(cp) })
		}
	}
	return calls.Wait()
}

// update changes a volume, provided that it still has the cutover's fence.
func (c *cutover) update(ctx context.Context, cp *newCopy, change func(*v1.PersistentVolume), dryRun ...string) error {
	return c.updateVolume(ctx, cp.volume.Name, func(volume *v1.PersistentVolume) error {
		if relocation.Holder(volume) != c.id {
			return errFenceLost
		}
		change(volume)
		return nil
	}, dryRun...)
}

func (c *cutover) plan(cp *newCopy) relocation.Plan {
	annotations := map[string]string{relocation.SpareCopy: "", relocation.Copy: c.id}
	maps.Copy(annotations, cp.annotations)
	return relocation.Plan{
		Holder: c.id, Anchor: c.copies[0].volume.Name, Affinity: localpath.Affinity(cp.to), Path: cp.target.Path, Annotations: annotations,
	}
}

func (c *cutover) fence() error {
	fence := func(cp *newCopy) error {
		return c.updateVolume(c.ctx, cp.volume.Name, func(volume *v1.PersistentVolume) error {
			if relocation.Holder(volume) != "" || !isSameBinding(volume, cp.volume) {
				return errContended
			}
			relocation.Fence(volume, c.plan(cp))
			return nil
		})
	}
	if err := fence(c.copies[0]); err != nil {
		return err
	}
	c.background.Go(c.renew)
	return each(c.copies[1:], fence)
}

// renew keeps the anchor's fence, and with it the others, until the operation ends. The steps notice if they are gone too early.
func (c *cutover) renew() {
	for renewal := 1; pace.Sleep(c.ctx, relocation.FenceTimeout/5); renewal++ {
		_ = c.update(c.ctx, c.copies[0], func(volume *v1.PersistentVolume) { relocation.Renew(volume, renewal) })
	}
}

// rehearse fails before any pod stops if a webhook would reject a commit.
func (c *cutover) rehearse() error {
	return each(c.copies, func(cp *newCopy) error { return c.update(c.ctx, cp, relocation.Commit, metav1.DryRunAll) })
}

func (c *cutover) completeCopies() error {
	if c.complete == nil {
		return nil
	}
	return c.complete()
}

// checkSource fails if a pod has got the claim's present copy after all, so that the new one may lack its writes.
func (c *cutover) checkSource(cp *newCopy) error {
	if cp.from == "" {
		return c.checkOff(cp)
	}
	state, err := c.ask(c.ctx, cp.from, control.DescribeVolume, cp.volume.Name)
	if err == nil && state.InUse {
		return fmt.Errorf("a pod on node %s uses the claim %s again", cp.from, cp.claim)
	}
	return err
}

// verify confirms that no pod has a source, and has each target seal its copy, which it then keeps until it knows the outcome.
func (c *cutover) verify() error {
	if err := each(c.copies, c.checkSource); err != nil {
		return err
	}
	return each(c.copies, func(cp *newCopy) error {
		if cp.isStaged() {
			_, err := c.do(cp.to.Name, control.VerifyVolume, control.TransferRequest{Volume: cp.volume.Name})
			return err
		}
		state, err := c.ask(c.ctx, cp.to.Name, control.InstallVolume, cp.volume.Name)
		switch {
		case err != nil:
			return err
		case !state.Exists:
			return fmt.Errorf("node %s no longer has the data of claim %s", cp.to.Name, cp.claim)
		case state.InUse:
			return fmt.Errorf("a pod on node %s still uses its copy of claim %s", cp.to.Name, cp.claim)
		}
		return nil
	})
}

// commit decides the cutover.
func (c *cutover) commit() error { return c.update(c.ctx, c.copies[0], relocation.Commit) }

// abort lets the pods start without waiting for the fences to expire. It does nothing if the cutover is committed after all,
// as it is if only the response to that was lost, and reports whether it is.
func (c *cutover) abort(ctx context.Context) (committed bool) {
	err := c.updateVolume(ctx, c.copies[0].volume.Name, func(anchor *v1.PersistentVolume) error {
		if committed = c.isCommitted(anchor); !committed && relocation.Holder(anchor) == c.id {
			relocation.Lift(anchor)
		}
		return nil
	})
	if err == nil && !committed { // otherwise the fences expire
		_ = each(c.copies[1:], func(cp *newCopy) error { return c.lift(ctx, cp) })
	}
	return committed
}

func (c *cutover) isCommitted(volume *v1.PersistentVolume) bool {
	return volume.Annotations[relocation.Copy] == c.id
}

func (c *cutover) lift(ctx context.Context, cp *newCopy) error {
	if err := c.update(ctx, cp, relocation.Lift); !errors.Is(err, errFenceLost) {
		return err
	}
	return nil
}

// finish carries out a committed cutover. A controller may be doing the same, if the fences have expired.
func (c *cutover) finish(ctx context.Context) error {
	err := each(c.copies[1:], func(cp *newCopy) error {
		return c.updateVolume(ctx, cp.volume.Name, func(volume *v1.PersistentVolume) error {
			if relocation.Holder(volume) == c.id {
				relocation.Commit(volume)
			}
			if !c.isCommitted(volume) {
				return errFenceLost
			}
			return nil
		})
	})
	if err != nil {
		return err
	}

	// A node that fails here installs its copies later, and starts no pod on them until then.
	installErr := each(c.copies, func(cp *newCopy) error {
		state, err := c.ask(ctx, cp.to.Name, control.InstallVolume, cp.volume.Name)
		cp.target.SetAside = state.SetAside
		return err
	})
	liftErr := each(c.copies, func(cp *newCopy) error { return c.lift(ctx, cp) })

	for _, cp := range c.copies {
		if cp.target.SetAside != "" {
			c.Notify.Infof("%s: the data that node %s had is set aside in %s", cp.claim, cp.to.Name, cp.target.SetAside)
		}
		c.redirect(ctx, cp)
	}
	return cmp.Or(installErr, liftErr)
}

// redirect updates what still refers to the old node. The claim works without that.
func (c *command) redirect(ctx context.Context, cp *newCopy) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ref := cp.volume.Spec.ClaimRef
	if ref.UID == "" { // the claim does not exist yet
		return
	}
	patch := fmt.Appendf(nil, `{"metadata": {"annotations": {%q: %q}}}`, storagehelpers.AnnSelectedNode, cp.to.Name)
	_, err := c.API.CoreV1().PersistentVolumeClaims(ref.Namespace).Patch(ctx, ref.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	if err := errors.Join(err, c.deleteStranded(ctx, cp)); err != nil {
		c.Notify.Warnf("%s: %v", cp.claim, err)
	}
}
