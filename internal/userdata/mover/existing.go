package mover

import (
	"context"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/outofservice"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/internal/userdata"
)

// This file handles a target that already has a copy of a claim, as a host does that returns after a restore elsewhere. Either
// copy may have writes that the other lacks, so only the user can choose, and neither is deleted.

// Existing is what a move does with such a copy.
type Existing int

const (
	// RejectExisting fails the move.
	RejectExisting Existing = iota
	// UseExisting makes it the claim's, and copies nothing. The claim's present node keeps its data.
	UseExisting
	// SetAsideExisting replaces it with the claim's present data.
	SetAsideExisting
)

// checkExisting returns an error if the target of a staged copy has another copy, which the user has not chosen to replace.
func (o *operation) checkExisting(cp *newCopy) error {
	if !cp.target.Exists {
		return nil
	}
	found, err := o.do(cp.to.Name, control.InspectVolume, control.TransferRequest{Volume: cp.volume.Name})
	if err != nil {
		return err
	}
	return advice.Errorf("node %s has another copy of claim %s, which was last written at %s. To use that, run %s; "+
		"to set it aside, add --overwrite", cp.to.Name, cp.claim, timeText(found.Modified), switchCommand(cp.claim, cp.to.Name))
}

func switchCommand(claim, node string) advice.Command {
	return advice.Run(volumeusage.SwitchArgs(claim, node))
}

func timeText(t time.Time) string { return t.Local().Format(time.DateTime) }

// switchCopies runs a cutover to the directories that the target has.
func (m move) switchCopies(last *cutover) error {
	for _, cp := range last.copies {
		if err := last.prepareSwitch(cp); err != nil {
			return last.explain(err)
		}
	}
	if err := m.returnToService(last.ctx); err != nil {
		return err
	}
	return last.run()
}

// prepareSwitch plans to give a claim the directory that the target has.
func (o *operation) prepareSwitch(cp *newCopy) (err error) {
	if err := o.awaitReleased(cp); err != nil {
		return err
	}
	if cp.target, err = o.do(cp.to.Name, control.InspectVolume, control.TransferRequest{Volume: cp.volume.Name}); err != nil {
		return err
	}
	if !cp.target.Exists {
		return fmt.Errorf("node %s has no copy of claim %s: `proa volume ls` lists the copies", cp.to.Name, cp.claim)
	}

	// These describe the data that the claim has had until now.
	cp.annotations = map[string]string{relocation.RestoredFrom: "", volumeusage.LastBackupAnnotation: ""}

	volume := &userdata.Classify([]v1.PersistentVolume{*cp.volume}, o.nodes)[0]
	state, isSilent, err := o.examine(volume)
	if isSilent {
		return o.abandon(cp, volume)
	}
	if state.Exists {
		cp.keepsOld = cp.from
	}
	return err
}

// awaitReleased waits for a target that has just returned to stop the pods that were deleted while it was away.
func (o *operation) awaitReleased(cp *newCopy) error {
	for began, attempt := time.Now(), 0; ; attempt++ {
		state, err := o.ask(o.ctx, cp.to.Name, control.DescribeVolume, cp.volume.Name)
		if err != nil || !state.InUse {
			return err
		}
		if attempt == 0 {
			o.Notify.Stagef("Waiting for node %s to stop its earlier pods of claim %s", cp.to.Name, cp.claim)
		}
		if time.Since(began) > stopMargin || !pace.Sleep(o.ctx, fencePollInterval) {
			return fmt.Errorf("a pod on node %s still uses its copy of claim %s", cp.to.Name, cp.claim)
		}
	}
}

// returnToService withdraws the declaration that the target's host is off, which would keep the claims' pods from it.
func (m move) returnToService(ctx context.Context) error {
	nodes := m.API.CoreV1().Nodes()
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		node, err := nodes.Get(ctx, m.to.Name, metav1.GetOptions{})
		if err != nil || !outofservice.IsDeclared(node) {
			return err
		}
		node.Spec.Taints = slices.DeleteFunc(node.Spec.Taints, outofservice.IsTaint)
		if _, err = nodes.Update(ctx, node, metav1.UpdateOptions{}); err == nil {
			m.Notify.Infof("Node %s is up again, so its taint %s is removed", node.Name, v1.TaintNodeOutOfService)
		}
		return err
	})
}

// inService makes pods fit as they will after returnToService.
func inService(pods []*v1.Pod) {
	toleration := v1.Toleration{Key: v1.TaintNodeOutOfService, Operator: v1.TolerationOpExists}
	for _, pod := range pods {
		pod.Spec.Tolerations = append(slices.Clone(pod.Spec.Tolerations), toleration)
	}
}
