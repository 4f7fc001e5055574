package mover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/sys/pace"
)

// isStarted reports whether a pod has a node, and is not being deleted.
func isStarted(pod *v1.Pod) bool { return pod.Spec.NodeName != "" && pod.DeletionTimestamp == nil }

// budgetTimeout is how long a disruption budget may delay an eviction, as it does while the previous pod starts.
const budgetTimeout = time.Minute

// checkEvictable returns an error unless the pods may be stopped.
func (c Cluster) checkEvictable(ctx context.Context, users []*v1.Pod) error {
	for _, pod := range users {
		if c.Force || !isStarted(pod) {
			continue
		}
		if metav1.GetControllerOf(pod) == nil {
			return fmt.Errorf("pod %s has no controller that would create it again: delete it first, or add --force", keyOf(pod))
		}

		err := c.evict(ctx, pod, metav1.DryRunAll)
		if apierrors.IsTooManyRequests(err) {
			c.Notify.Stagef("Waiting for the disruption budget of pod %s", keyOf(pod))
		}
		for start := time.Now(); apierrors.IsTooManyRequests(err) && time.Since(start) < budgetTimeout && pace.Sleep(ctx, time.Second); {
			err = c.evict(ctx, pod, metav1.DryRunAll)
		}
		if apierrors.IsTooManyRequests(err) {
			return fmt.Errorf("the disruption budget of pod %s forbids its eviction: to stop it anyway, add --force", keyOf(pod))
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (c Cluster) evict(ctx context.Context, pod *v1.Pod, dryRun ...string) error {
	eviction := &policyv1.Eviction{
		ObjectMeta:    metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name},
		DeleteOptions: &metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(pod.UID)), DryRun: dryRun},
	}
	return unlessGone(pod, c.Evict(ctx, eviction))
}

// delete takes nil for the pod's own grace period.
func (c Cluster) delete(ctx context.Context, pod *v1.Pod, grace *int64) error {
	options := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(pod.UID)), GracePeriodSeconds: grace}
	return unlessGone(pod, c.API.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, options))
}

func unlessGone(pod *v1.Pod, err error) error {
	if err == nil || apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return fmt.Errorf("stop pod %s: %w", keyOf(pod), err)
}

const (
	// stopMargin is how much longer than its grace period a pod may take to release a volume.
	stopMargin       = 2 * time.Minute
	stopPollInterval = 25 * time.Millisecond
)

// stopPods stops the pods gracefully, and waits until the nodes have unmounted the volumes. Their controllers create new
// pods, which the fences keep from starting.
func (c *cutover) stopPods() error {
	c.stopped = map[types.UID]*v1.Pod{}
	began := time.Now()
	if err := each(c.copies, c.checkOff); err != nil {
		return err
	}
	for _, cp := range c.copies {
		if err := c.deleteAbandoned(cp); err != nil {
			return err
		}
		if err := c.stopUsers(cp); err != nil {
			return err
		}
	}

	patience := stopMargin
	for _, pod := range c.stopped {
		patience = max(patience, stopMargin+time.Duration(ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, 0))*time.Second)
	}
	for _, cp := range c.copies {
		if err := c.awaitUnused(cp, began.Add(patience)); err != nil {
			return err
		}
	}
	return nil
}

// stopUsers stops the pods of a claim that have not been asked to yet.
func (c *cutover) stopUsers(cp *newCopy) (err error) {
	for _, pod := range c.pods.usersOf(cp.claim) {
		if cp.from == "" || !isStarted(pod) || c.stopped[pod.UID] != nil {
			continue
		}
		c.stopped[pod.UID] = pod
		c.Notify.Stagef("Stopping pod %s", keyOf(pod))
		if c.Force {
			err = c.delete(c.ctx, pod, nil)
		} else {
			err = c.evict(c.ctx, pod)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *cutover) awaitUnused(cp *newCopy, deadline time.Time) error {
	for cp.from != "" {
		state, err := c.ask(c.ctx, cp.from, control.DescribeVolume, cp.volume.Name)
		if err != nil || !state.InUse {
			return err
		}
		if time.Now().After(deadline) || !pace.Sleep(c.ctx, stopPollInterval) {
			return fmt.Errorf("a pod on node %s still uses the claim %s", cp.from, cp.claim)
		}

		// A pod may have started just before the fence. Without the fence, each replacement would be stopped too.
		isNew := func(pod *v1.Pod) bool { return isStarted(pod) && c.stopped[pod.UID] == nil }
		if !slices.ContainsFunc(c.pods.usersOf(cp.claim), isNew) {
			continue
		}
		if err := c.update(c.ctx, cp, func(*v1.PersistentVolume) {}); err != nil {
			return err
		}
		if err := c.stopUsers(cp); err != nil {
			return err
		}
	}
	return nil
}

// deleteStranded deletes the pods that are on another node than their claim now is, so that their controllers replace
// them. That is immediate if the claim had no data that a pod could use.
func (c *command) deleteStranded(ctx context.Context, cp *newCopy) (err error) {
	for _, pod := range c.pods.usersOf(cp.claim) {
		switch {
		case err != nil || pod.Spec.NodeName == "" || pod.Spec.NodeName == cp.to.Name:
		case cp.from == "":
			err = c.delete(ctx, pod, new(int64))
		case isStarted(pod):
			err = c.delete(ctx, pod, nil)
		}
	}
	return err
}

// replacementTimeout is how long a move waits for the pods that replace the stopped ones to get their node.
const replacementTimeout = 5 * time.Second

// awaitReplacements lets the scheduler count these pods when it is asked about the next group. It warns of those that it
// cannot place, as after --force.
func (c *cutover) awaitReplacements(ctx context.Context) {
	isReplaced := func(pod *v1.Pod) bool { return metav1.GetControllerOf(pod) != nil }
	if !slices.ContainsFunc(slices.Collect(maps.Values(c.stopped)), isReplaced) {
		return
	}

	for began := time.Now(); ; {
		var placed int
		pending := map[string]bool{}
		for _, cp := range c.copies {
			for _, pod := range c.pods.usersOf(cp.claim) {
				switch pod.Spec.NodeName {
				case cp.to.Name:
					placed++
				case "":
					pending[keyOf(pod)] = true
				}
			}
		}
		if placed > 0 && len(pending) == 0 {
			return
		}
		if time.Since(began) > replacementTimeout || !pace.Sleep(ctx, stopPollInterval) {
			for _, key := range slices.Sorted(maps.Keys(pending)) {
				c.Notify.Warnf("pod %s is still Pending: `proa why` shows the reason", key)
			}
			return
		}
	}
}
