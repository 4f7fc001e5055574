// Package nodelifecycle sets the conditions of nodes that stop sending heartbeats to Unknown, and taints nodes
// according to their conditions. It rate-limits evictions from failed nodes.
package nodelifecycle

import (
	"context"
	"errors"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/clock"
	"k8s.io/utils/lru"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
)

type controller struct {
	client kubernetes.Interface
	podsOn func(node string) []*v1.Pod
	clock  clock.PassiveClock
	loop   *reconcile.Loop
	known  *registry
	seen   *heartbeats
	zones  *zones
	marked *lru.Cache // pod versions that markNotReady has already patched
}

// New returns a controller that watches nodes and their leases.
func New(client kubernetes.Interface, factory informer.Factory, recorder record.EventRecorder, clock clock.PassiveClock) (*reconcile.Loop, error) {
	podsOn, err := informer.PodsOfNodes(informer.Pods(factory).Informer())
	if err != nil {
		return nil, err
	}
	c := &controller{client: client, podsOn: podsOn, clock: clock, seen: &heartbeats{clock: clock, last: map[string]heartbeat{}}, marked: lru.New(markedVersions)}
	c.known = &registry{recorder: recorder, nodes: map[string]types.UID{}}
	c.zones = &zones{byName: map[string]zone{}, notReady: map[string]bool{}}
	nodes := informer.Nodes(factory)
	c.loop = reconcile.New("nodelifecycle", 2, func(ctx context.Context, key string) error {
		node, err := nodes.Lister().Get(key)
		if apierrors.IsNotFound(err) {
			c.known.remove(key)
			c.seen.forget(key)
			return nil
		}
		if err != nil {
			return err
		}
		c.known.add(node)
		return c.reconcile(ctx, node.DeepCopy())
	})
	return c.loop, errors.Join(c.loop.WatchChanges(nodes.Informer(), c.zones.observe), c.loop.WatchChanges(informer.Leases(factory).Informer(), c.seen.observeLease))
}

func (c *controller) reconcile(ctx context.Context, node *v1.Node) error {
	now := c.clock.Now()
	seen := c.seen.lastSeen(node)
	c.loop.AddAfter(node.Name, max(seen.Add(gracePeriod).Sub(now), monitorPeriod))
	if now.Sub(seen) >= gracePeriod {
		if conditions := unknownConditions(node, now); !equality.Semantic.DeepEqual(conditions, node.Status.Conditions) {
			wasReady := isReady(node)
			node.Status.Conditions = conditions
			updated, err := c.client.CoreV1().Nodes().UpdateStatus(ctx, node, metav1.UpdateOptions{})
			if err != nil {
				return ignoreRace(err)
			}
			node = updated
			if wasReady {
				c.known.recorder.Eventf(node, v1.EventTypeNormal, "NodeNotReady", "Node %s status is now: NodeNotReady", node.Name)
			}
		}
		if err := c.markNotReady(ctx, node.Name); err != nil {
			return err
		}
	}
	return c.updateTaints(ctx, node, now)
}

func (c *controller) updateTaints(ctx context.Context, node *v1.Node, now time.Time) error {
	taints := taintsFor(node, now)
	if !isReady(node) {
		c.loop.AddAfter(node.Name, monitorPeriod)
		if !c.zones.mayEvict(node, now) {
			taints = slices.DeleteFunc(taints, evictsForFailure)
		}
	}
	if equality.Semantic.DeepEqual(taints, node.Spec.Taints) {
		return nil
	}
	node.Spec.Taints = taints
	_, err := c.client.CoreV1().Nodes().Update(ctx, node, metav1.UpdateOptions{})
	return ignoreRace(err)
}

// ignoreRace ignores Conflict and NotFound errors, because a watch event will requeue the node.
func ignoreRace(err error) error {
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return err
}
