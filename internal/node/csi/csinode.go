package csi

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/saturate"
)

// nodeIDs is the key of the Node annotation that maps each driver name to the driver's ID for this node.
const nodeIDs = "csi.volume.kubernetes.io/nodeid"

// driverInfo is what a driver reports about this node.
type driverInfo struct {
	driver     string
	nodeID     string
	maxVolumes int64 // 0 = no limit
	topology   map[string]string
}

// newCSINode returns a CSINode without drivers.
func newCSINode(node *v1.Node) *storagev1.CSINode {
	return &storagev1.CSINode{
		ObjectMeta: metav1.ObjectMeta{
			Name:            node.Name,
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: node.Name, UID: node.UID}},
		},
		Spec: storagev1.CSINodeSpec{Drivers: []storagev1.CSINodeDriver{}},
	}
}

// ownedBy reports whether the CSINode is owned by this Node rather than by a deleted
// Node with the same name.
func ownedBy(n *storagev1.CSINode, node *v1.Node) bool {
	return slices.ContainsFunc(n.OwnerReferences, func(r metav1.OwnerReference) bool { return r.Kind == "Node" && r.UID == node.UID })
}

// withDriver returns a copy of the CSINode with the driver's entry added or updated, or nil if
// nothing changes.
func withDriver(n *storagev1.CSINode, f driverInfo) *storagev1.CSINode {
	want := storagev1.CSINodeDriver{Name: f.driver, NodeID: f.nodeID, TopologyKeys: slices.Sorted(maps.Keys(f.topology)), Allocatable: allocatable(f.maxVolumes)}
	at := slices.IndexFunc(n.Spec.Drivers, func(d storagev1.CSINodeDriver) bool { return d.Name == f.driver })
	if at >= 0 && sameDriver(n.Spec.Drivers[at], want) {
		return nil
	}
	changed := n.DeepCopy()
	if at >= 0 {
		changed.Spec.Drivers = slices.Delete(changed.Spec.Drivers, at, at+1)
	}
	changed.Spec.Drivers = append(changed.Spec.Drivers, want)
	return changed
}

// withoutOutdated returns a copy of the CSINode without the driver if its node ID or topology keys have changed, or else
// nil. Both are immutable, so the entry must be removed in an update of its own.
func withoutOutdated(n *storagev1.CSINode, f driverInfo) *storagev1.CSINode {
	keys := slices.Sorted(maps.Keys(f.topology))
	for _, d := range n.Spec.Drivers {
		if d.Name == f.driver && (d.NodeID != f.nodeID || !slices.Equal(d.TopologyKeys, keys)) {
			return withoutDriver(n, f.driver)
		}
	}
	return nil
}

// withLimit returns a copy of the CSINode with a new volume limit for the driver, or nil if it has no such driver or
// nothing changes.
func withLimit(n *storagev1.CSINode, name string, maxVolumes int64) *storagev1.CSINode {
	at := slices.IndexFunc(n.Spec.Drivers, func(d storagev1.CSINodeDriver) bool { return d.Name == name })
	if at < 0 {
		return nil
	}
	changed := n.DeepCopy()
	changed.Spec.Drivers[at].Allocatable = allocatable(maxVolumes)
	if limitOf(changed.Spec.Drivers[at]) == limitOf(n.Spec.Drivers[at]) {
		return nil
	}
	return changed
}

func allocatable(maxVolumes int64) *storagev1.VolumeNodeResources {
	if maxVolumes <= 0 {
		return nil
	}
	return &storagev1.VolumeNodeResources{Count: new(saturate.Int32(maxVolumes))}
}

func sameDriver(a, b storagev1.CSINodeDriver) bool {
	return a.NodeID == b.NodeID && slices.Equal(slices.Sorted(slices.Values(a.TopologyKeys)), b.TopologyKeys) && limitOf(a) == limitOf(b)
}

func limitOf(d storagev1.CSINodeDriver) int32 {
	if d.Allocatable == nil || d.Allocatable.Count == nil {
		return 0
	}
	return *d.Allocatable.Count
}

// withoutDriver returns a copy of the CSINode without the driver, or nil if nothing changes.
func withoutDriver(n *storagev1.CSINode, name string) *storagev1.CSINode {
	at := slices.IndexFunc(n.Spec.Drivers, func(d storagev1.CSINodeDriver) bool { return d.Name == name })
	if at < 0 {
		return nil
	}
	changed := n.DeepCopy()
	changed.Spec.Drivers = slices.Delete(changed.Spec.Drivers, at, at+1)
	return changed
}

// nodePatch returns a merge patch that adds the driver to the Node's annotation and labels, or nil
// if nothing changes. An empty nodeID removes the driver from the annotation. A conflicting
// topology label is an error, because the scheduler would misplace volumes.
func nodePatch(node *v1.Node, f driverInfo) ([]byte, error) {
	ids := map[string]string{}
	if text := node.Annotations[nodeIDs]; text != "" {
		if err := json.Unmarshal([]byte(text), &ids); err != nil {
			return nil, fmt.Errorf("failed to parse node's %q annotation value (%q): %w", nodeIDs, text, err)
		}
	}
	changed := ids[f.driver] != f.nodeID
	ids[f.driver] = f.nodeID
	if f.nodeID == "" {
		delete(ids, f.driver)
	}
	labels := map[string]string{}
	for key, value := range f.topology {
		have, set := node.Labels[key]
		if set && have != value {
			return nil, fmt.Errorf("detected topology value collision: driver reported %q:%q but existing label is %q:%q", key, value, key, have)
		}
		if !set {
			labels[key], changed = value, true
		}
	}
	if !changed {
		return nil, nil
	}
	var annotation any // null in a merge patch removes the annotation
	if len(ids) > 0 {
		text, err := json.Marshal(ids)
		if err != nil {
			return nil, err
		}
		annotation = string(text)
	}
	return json.Marshal(map[string]any{"metadata": map[string]any{"annotations": map[string]any{nodeIDs: annotation}, "labels": labels}})
}
