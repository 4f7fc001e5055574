// Package tainteviction deletes pods from nodes with NoExecute taints that the pods don't tolerate, or no longer
// tolerate.
package tainteviction

import (
	"context"
	"errors"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/record"
	"k8s.io/utils/clock"

	"github.com/proa-project/proa/internal/controlplane/controllers/podcontrol"
	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
	"github.com/proa-project/proa/internal/kube/informer"
)

// Component names the source of the controller's events.
const Component = "taint-eviction-controller"

// workers is the number of concurrent evictions. Each one blocks on two writes.
const workers = 16

type controller struct {
	client   kubernetes.Interface
	pods     listers.PodLister
	podsOn   func(node string) []*v1.Pod
	nodes    listers.NodeLister
	recorder record.EventRecorder
	clock    clock.PassiveClock
	loop     *reconcile.Loop
	seen     seenTaints
}

// New returns a controller that watches nodes and pods.
func New(client kubernetes.Interface, factory informer.Factory, recorder record.EventRecorder, clock clock.PassiveClock) (*reconcile.Loop, error) {
	podsOn, err := informer.PodsOfNodes(informer.Pods(factory).Informer())
	if err != nil {
		return nil, err
	}
	c := &controller{client: client, pods: informer.Pods(factory).Lister(), podsOn: podsOn, nodes: informer.Nodes(factory).Lister(), recorder: recorder, clock: clock, seen: seenTaints{byNode: map[string][]v1.Taint{}}}
	c.loop = reconcile.New("noexec_taint_pod", workers, reconcile.ForEach(func(namespace, name string) (*v1.Pod, error) { return c.pods.Pods(namespace).Get(name) }, c.reconcile))
	return c.loop, errors.Join(
		c.loop.WatchChanges(informer.Nodes(factory).Informer(), c.nodeChanged),
		c.loop.WatchChanges(informer.Pods(factory).Informer(), c.podChanged),
	)
}

// nodeChanged returns all pods of a node whose NoExecute taints have changed.
func (c *controller) nodeChanged(old, current any) (keys []string) {
	before, had := old.(*v1.Node)
	now, ok := current.(*v1.Node)
	if !ok {
		if had {
			c.seen.forget(before.Name)
		}
		return nil
	}
	c.seen.update(now, c.clock.Now())
	taints := noExecuteTaints(now)
	if len(taints) == 0 || had && equality.Semantic.DeepEqual(noExecuteTaints(before), taints) {
		return nil
	}
	for _, p := range c.podsOn(now.Name) {
		keys = append(keys, reconcile.KeyOf(p))
	}
	return keys
}

// podChanged returns the key of a pod that is on a node with NoExecute taints.
func (c *controller) podChanged(_, current any) []string {
	p, ok := current.(*v1.Pod)
	if !ok || p.Spec.NodeName == "" || p.DeletionTimestamp != nil {
		return nil
	}
	if node, err := c.nodes.Get(p.Spec.NodeName); err == nil && len(noExecuteTaints(node)) == 0 {
		return nil
	}
	return []string{reconcile.KeyOf(p)}
}

func (c *controller) reconcile(ctx context.Context, p *v1.Pod) error {
	if p.DeletionTimestamp != nil {
		return nil
	}
	node, err := c.nodes.Get(p.Spec.NodeName)
	if apierrors.IsNotFound(err) {
		return nil // the pod garbage collector handles pods of deleted nodes
	}
	if err != nil {
		return err
	}
	now := c.clock.Now()
	in, stay := evictIn(p, c.seen.update(node, now), now)
	if stay {
		return nil // a later taint change requeues the pod
	}
	if in > 0 {
		c.loop.AddAfter(reconcile.KeyOf(p), in)
		return nil
	}
	return c.evict(ctx, p)
}

func (c *controller) evict(ctx context.Context, p *v1.Pod) error {
	c.recorder.Eventf(p, v1.EventTypeNormal, "TaintManagerEviction", "Marking for deletion Pod %s/%s", p.Namespace, p.Name)
	return podcontrol.Evict(ctx, c.client, p, "DeletionByTaintManager", "Taint manager: deleting due to NoExecute taint", metav1.NewTime(c.clock.Now()))
}
