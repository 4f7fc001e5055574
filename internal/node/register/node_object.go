package register

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
)

var errDeleted = errors.New("the Node was deleted")

// sync creates or updates the Node object.
func (r *Registrar) sync(ctx context.Context) error {
	now := r.cfg.Now()
	r.refreshMachine(now)
	machine, state := r.snapshot()
	desired := Desired(r.cfg, machine, state)
	existing, err := r.getOrCreate(ctx, desired, now)
	if err != nil {
		return err
	}
	merged := Merge(existing, desired, now)
	current, err := r.patch(ctx, existing, merged, now)
	if err != nil {
		return err
	}
	r.setNode(current)
	return nil
}

// getOrCreate returns the Node object from the API. The first time, it tries Create without a Get, which saves a request
// on a new cluster.
func (r *Registrar) getOrCreate(ctx context.Context, desired *v1.Node, now time.Time) (*v1.Node, error) {
	nodes := r.cfg.Client.CoreV1().Nodes()
	if r.Node() != nil {
		existing, err := nodes.Get(ctx, r.cfg.Name, metav1.GetOptions{})
		if !apierrors.IsNotFound(err) {
			return existing, err
		}
		if r.cfg.Once {
			return nil, errDeleted
		}
	}
	blank := desired.DeepCopy()
	blank.Status.Conditions = nil // makes Merge set all transition times to now
	created, err := nodes.Create(ctx, Merge(blank, desired, now), metav1.CreateOptions{})
	switch {
	case err == nil:
		r.cfg.Log.Info("Node registered", "node", r.cfg.Name)
		r.reported = now
		return created, nil
	case apierrors.IsAlreadyExists(err), apierrors.IsForbidden(err):
		if existing, err := nodes.Get(ctx, r.cfg.Name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			return existing, err
		}
	}
	return nil, fmt.Errorf("create node %s: %w", r.cfg.Name, err)
}

// patch writes the changes to the Node: metadata and spec first, then status. An unchanged status is resent every five minutes.
func (r *Registrar) patch(ctx context.Context, existing, merged *v1.Node, now time.Time) (*v1.Node, error) {
	current := existing
	if !equality.Semantic.DeepEqual(existing.ObjectMeta, merged.ObjectMeta) || !equality.Semantic.DeepEqual(existing.Spec, merged.Spec) {
		body := existing.DeepCopy()
		body.ObjectMeta, body.Spec = merged.ObjectMeta, merged.Spec
		var err error
		if current, err = r.send(ctx, existing, body); err != nil {
			return nil, err
		}
	}
	// The API server may drop or alter fields. Sending the same status again would have the same result.
	repeated := sameStatus(&merged.Status, &r.sent) && sameStatus(&existing.Status, &r.stored)
	if (repeated || sameStatus(&existing.Status, &merged.Status)) && now.Sub(r.reported) < reportEvery {
		return current, nil
	}
	body := existing.DeepCopy()
	body.Status = merged.Status
	current, err := r.send(ctx, existing, body, "status")
	if err == nil {
		r.reported, r.sent, r.stored = now, merged.Status, current.Status
	}
	return current, err
}

func (r *Registrar) send(ctx context.Context, from, to *v1.Node, subresource ...string) (*v1.Node, error) {
	before, err := json.Marshal(from)
	if err != nil {
		return nil, err
	}
	after, err := json.Marshal(to)
	if err != nil {
		return nil, err
	}
	patch, err := strategicpatch.CreateTwoWayMergePatch(before, after, v1.Node{})
	if err == nil {
		patch, err = replaceAddresses(patch, to.Status.Addresses)
	}
	if err != nil {
		return nil, fmt.Errorf("create patch for node %s: %w", r.cfg.Name, err)
	}
	node, err := r.cfg.Client.CoreV1().Nodes().Patch(ctx, r.cfg.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, subresource...)
	if err != nil {
		return nil, fmt.Errorf("patch node %s: %w", r.cfg.Name, err)
	}
	return node, nil
}

// replaceAddresses rewrites a patch that changes addresses so that it replaces the whole list. A strategic merge would
// key the list by type, but a node may have several addresses of one type.
func replaceAddresses(patch []byte, addresses []v1.NodeAddress) ([]byte, error) {
	var whole map[string]any
	if err := json.Unmarshal(patch, &whole); err != nil {
		return nil, err
	}
	status, ok := whole["status"].(map[string]any)
	if !ok || status["addresses"] == nil {
		return patch, nil
	}
	list := []any{map[string]string{"$patch": "replace"}}
	for _, address := range addresses {
		list = append(list, address)
	}
	status["addresses"] = list
	delete(status, "$setElementOrder/addresses")
	return json.Marshal(whole)
}

// setNode caches the object and reports changed conditions as events.
func (r *Registrar) setNode(node *v1.Node) {
	r.mu.Lock()
	before := r.node
	r.node = node
	r.mu.Unlock()
	if before != nil && before.UID != node.UID && r.cfg.Replaced != nil {
		r.cfg.Replaced()
	}
	ready := isReady(node)
	if before == nil {
		r.event(node, "Starting", "Starting kubelet.")
	}
	for _, reason := range transitions(before, node) {
		r.event(node, reason, fmt.Sprintf("Node %s status is now: %s", node.Name, reason))
	}
	if before == nil || ready != r.lastReady {
		r.cfg.Log.Info("Node status changed", "node", node.Name, "ready", ready)
	}
	r.lastReady = ready
	if ready {
		r.once.Do(func() { close(r.ready) })
	}
}

func (r *Registrar) event(node *v1.Node, reason, message string) {
	if r.cfg.Events != nil {
		r.cfg.Events(node, reason, message)
	}
}
