package localnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/kube/apierr"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/outofservice"
	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/kube/saturate"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/pace"
)

// agentStopTimeout is how long an agent can delay its revocation beyond the grace periods of its pods.
const agentStopTimeout = 15 * time.Second

// maxGraceWait is how long after its deletion a pod can delay the revocation. Any user who creates pods chooses their grace periods.
const maxGraceWait = 10 * time.Minute

// removeAgent revokes and deletes a node on another host, which keeps its data. It returns the pods of which the agent
// has not confirmed that they have stopped, as NAMESPACE/NAME. Cancelling ctx while the ordinary pods stop leaves a cordoned node.
func (c Config) removeAgent(ctx context.Context, r control.NodeRemoval) (mayRun []string, err error) {
	node, err := c.findAgent(ctx, r)
	if err != nil {
		return nil, err
	}

	if isUnreachable(node) {
		if err := c.checkWriters(ctx, node.Name, func(*v1.Pod) bool { return true }); err != nil {
			return nil, err
		}
	}

	// Most pods stop while the Node exists, because the pods of a missing one are deleted by force within a minute. After an
	// error with a pod that has no claim, the revocation is still due.
	cordon := []byte(`{"spec": {"unschedulable": true}}`)
	if _, err := c.API.CoreV1().Nodes().Patch(ctx, node.Name, types.MergePatchType, cordon, metav1.PatchOptions{}); err == nil {
		_, _ = c.stopAgentPods(ctx, node, func(pod *v1.Pod) bool { return !returnsToCordonedNode(pod) })
	}
	if err := c.stopWriters(ctx, node); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	ctx = context.WithoutCancel(ctx)

	// The Node goes before the other pods, which would be replaced there.
	if err := apierr.IgnoreStale(c.API.CoreV1().Nodes().Delete(ctx, node.Name, metav1.DeleteOptions{})); err != nil {
		return nil, err
	}

	// A revoked agent cannot learn that its pods are deleted, and would run them alongside their replacements.
	running, stopErr := c.stopAgentPods(ctx, node, func(*v1.Pod) bool { return true })
	if err := c.Revoke(ctx, node.Name); err != nil {
		return nil, advice.Errorf("node %s is deleted, but its certificate is valid until you run %s: %w",
			node.Name, advice.Run("credential revoke system:node:"+node.Name), err)
	}
	if err := errors.Join(stopErr, c.deleteNode(ctx, node.Name)); err != nil {
		return nil, fmt.Errorf("node %s is revoked, but its pods may run until you run `proa down` there: %w", node.Name, err)
	}

	for _, pod := range running {
		mayRun = append(mayRun, pod.Namespace+"/"+pod.Name)
	}
	return mayRun, nil
}

// findAgent returns the Node to remove, or an error if it is not an agent's.
func (c Config) findAgent(ctx context.Context, r control.NodeRemoval) (*v1.Node, error) {
	node, err := c.API.CoreV1().Nodes().Get(ctx, r.Name, metav1.GetOptions{})
	revoke := advice.Run("credential revoke system:node:" + r.Name)
	switch {
	case apierrors.IsNotFound(err):
		return nil, advice.Errorf("there is no node %.80q. If its Node was deleted, revoke its certificate with %s", r.Name, revoke)
	case err != nil:
		return nil, err
	case metav1.HasLabel(node.ObjectMeta, nodemeta.ControlPlaneRole):
		return nil, fmt.Errorf("node %s is a server: run `proa down --purge` there, or `kubectl delete node %[1]s` if it is lost", r.Name)
	case metav1.HasLabel(node.ObjectMeta, Label):
		return nil, advice.Errorf("node %s is a local node of another server: repeat the command there. "+
			"If that server is lost, run `kubectl delete node %[1]s` and %s", r.Name, revoke)
	case r.DeleteVolumes:
		return nil, fmt.Errorf("node %s is on another host: omit --delete-volumes, and run `proa down --purge` there", r.Name)
	}
	return node, nil
}

func isUnreachable(node *v1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(condition v1.NodeCondition) bool {
		return condition.Type == v1.NodeReady && condition.Status == v1.ConditionUnknown
	})
}

// stopWriters stops the pods that have claims, and returns an error unless the agent confirms that. It leaves their replacements,
// which a controller may put on the same node, to be stopped with the last pods.
func (c Config) stopWriters(ctx context.Context, node *v1.Node) error {
	all, err := c.podsOn(ctx, node.Name)
	if err != nil {
		return err
	}
	hasClaims := map[types.UID]bool{}
	for _, pod := range all {
		hasClaims[pod.UID] = len(pods.ClaimNames(&pod)) > 0
	}

	isWriter := func(pod *v1.Pod) bool { return hasClaims[pod.UID] }
	_, stopErr := c.stopAgentPods(ctx, node, isWriter)
	err = c.checkWriters(ctx, node.Name, isWriter)
	if err != nil && stopErr != nil { // the agent has not been asked
		return fmt.Errorf("stop the pods with claims on node %s: %w", node.Name, stopErr)
	}
	return err
}

// checkWriters returns an error if one of the selected pods may still write to a claim. The removal would free that claim for
// the pod's replacement or a restore, and the revoked agent would never learn that it must stop the pod.
func (c Config) checkWriters(ctx context.Context, name string, selects func(*v1.Pod) bool) error {
	node, err := c.API.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil || outofservice.IsDeclared(node) {
		return apierr.IgnoreNotFound(err)
	}
	all, err := c.podsOn(ctx, name)
	for _, pod := range all {
		if claims := pods.ClaimNames(&pod); len(claims) > 0 && !pods.IsTerminal(&pod) && selects(&pod) {
			return advice.Errorf("%w. To only revoke its certificate, run %s",
				outofservice.Error{Node: name, Claim: pod.Namespace + "/" + claims[0]}, advice.Run("credential revoke system:node:"+name))
		}
	}
	return err
}

// returnsToCordonedNode reports whether a pod's controller would put its replacement on the same node, as a DaemonSet does.
// Such pods often serve the others, so they stop last.
func returnsToCordonedNode(pod *v1.Pod) bool {
	owner := metav1.GetControllerOf(pod)
	return owner != nil && owner.Kind == "DaemonSet"
}

// gracePeriodOf returns the seconds that a pod gets to stop. With at least one, the Pod remains until its node has stopped it.
func gracePeriodOf(pod *v1.Pod) int64 {
	return max(1, ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, v1.DefaultTerminationGracePeriodSeconds))
}

// stopAgentPods deletes some of an agent's pods, waits for it to stop them unless it is unreachable, and returns those
// that are left.
func (c Config) stopAgentPods(ctx context.Context, node *v1.Node, selects func(*v1.Pod) bool) ([]v1.Pod, error) {
	var deadline time.Time
	for {
		running, err := c.podsOn(ctx, node.Name)
		running = slices.DeleteFunc(running, func(pod v1.Pod) bool {
			return pods.IsTerminal(&pod) || metav1.HasAnnotation(pod.ObjectMeta, v1.MirrorPodAnnotationKey) || !selects(&pod)
		})
		if err != nil || len(running) == 0 {
			return nil, err
		}
		if deadline.IsZero() {
			deadline = stopDeadline(running)
		}

		pending := slices.DeleteFunc(slices.Clone(running), func(pod v1.Pod) bool { return pod.DeletionTimestamp != nil })
		err = c.deletePods(ctx, pending, gracePeriodOf)
		if err != nil || isUnreachable(node) || time.Now().After(deadline) || !pace.Sleep(ctx, 200*time.Millisecond) {
			return running, err
		}
	}
}

// stopDeadline returns when a working agent has stopped the pods, if those that are not terminating are deleted now.
// It counts at most maxGraceWait of a grace period.
func stopDeadline(running []v1.Pod) (last time.Time) {
	for _, pod := range running {
		deleted, grace := time.Now(), saturate.Seconds(ptr.Deref(pod.DeletionGracePeriodSeconds, gracePeriodOf(&pod)))
		if pod.DeletionTimestamp != nil {
			if began := pod.DeletionTimestamp.Add(-grace); began.Before(deleted) {
				deleted = began
			}
		}
		end := deleted.Add(min(grace, maxGraceWait))
		if end.After(last) {
			last = end
		}
	}
	return last.Add(agentStopTimeout)
}
