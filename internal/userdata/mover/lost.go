package mover

import (
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/outofservice"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/internal/userdata"
)

// This file takes claims from a node that cannot confirm that their pods have stopped. Package outofservice has the rule.

// lossTimeout exceeds the time in which the cluster notices that a node is down.
const lossTimeout = 90 * time.Second

// examine asks a volume's node. That is silent if it has left the cluster, or neither responds nor is Ready.
func (o *operation) examine(volume *userdata.Volume) (state control.TransferState, isSilent bool, err error) {
	if len(volume.Nodes) == 0 || slices.Contains(o.silent, volume.Node) {
		return state, true, nil
	}
	for start, attempt := time.Now(), 0; ; attempt++ {
		state, err = o.ask(o.ctx, volume.Node, control.InstallVolume, volume.Name)
		if err == nil || errors.Is(err, control.ErrNoTransfers) || errors.As(err, new(control.TransferError)) {
			return state, false, err
		}
		node, getErr := o.API.CoreV1().Nodes().Get(o.ctx, volume.Node, metav1.GetOptions{})
		if getErr != nil {
			return state, false, getErr
		}
		if !nodemeta.IsReady(node) {
			o.silent = append(o.silent, volume.Node)
			return state, true, nil
		}

		if attempt == 0 {
			o.Notify.Stagef("Node %s does not respond, but is still Ready: waiting for either to change", volume.Node)
		}
		if time.Since(start) > lossTimeout || !pace.Sleep(o.ctx, time.Second) {
			return state, false, err
		}
	}
}

// abandon plans to take a claim from its silent node, which keeps the data. It fails unless that node's host is off.
func (o *operation) abandon(cp *newCopy, volume *userdata.Volume) error {
	cp.from = ""
	cp.keepsOld = volume.Node
	cp.off = []string{volume.Node}

	// A node whose hostname label has changed no longer matches its volumes, but its pods still have them.
	if len(volume.Nodes) == 0 {
		for _, pod := range o.pods.usersOf(cp.claim) {
			if name := pod.Spec.NodeName; name != "" && !slices.Contains(cp.off, name) {
				cp.off = append(cp.off, name)
			}
		}
	}
	return o.checkOff(cp)
}

// checkOff returns an error unless the hosts that a claim is taken from are declared to be off, and have not returned.
func (o *operation) checkOff(cp *newCopy) error {
	for _, name := range cp.off {
		node, err := o.API.CoreV1().Nodes().Get(o.ctx, name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			o.warnOff(name, "it has left the cluster")
		case err != nil:
			return err
		case nodemeta.IsReady(node):
			return fmt.Errorf("node %s is up, and may have newer data of claim %s, or a pod that uses it", name, cp.claim)
		case outofservice.IsDeclared(node):
		case o.declaresOff:
			o.warnOff(name, "of --force")
		default:
			return outofservice.Error{Node: name, Claim: cp.claim}
		}
	}
	return nil
}

// warnOff names a declaration that is less explicit than the taint, once for each node.
func (o *operation) warnOff(node, reason string) {
	if _, isRepeated := o.warned.LoadOrStore(node, true); !isRepeated {
		o.Notify.Warnf("the host of node %s counts as off, because %s. If it is on, its pods may still be running: turn it off", node, reason)
	}
}

// deleteAbandoned deletes the pods of a claim on the hosts that are off, which never confirm a deletion. That precedes the
// commit, so that such a host finds no pod of the claim when it returns, whenever the command dies.
func (c *cutover) deleteAbandoned(cp *newCopy) error {
	isElsewhere := func(pod *v1.Pod) bool { return !slices.Contains(cp.off, pod.Spec.NodeName) }
	for _, pod := range slices.DeleteFunc(c.pods.usersOf(cp.claim), isElsewhere) {
		c.Notify.Stagef("Deleting pod %s, whose host is off", keyOf(pod))
		if err := c.delete(c.ctx, pod, new(int64)); err != nil {
			return err
		}
	}
	return nil
}
