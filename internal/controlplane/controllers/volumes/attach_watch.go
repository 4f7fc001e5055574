package volumes

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
)

// podAttachmentsChanged returns the node names when a pod that uses claims is created, scheduled, terminated or deleted.
func podAttachmentsChanged(old, current any) (nodes []string) {
	before, had := old.(*v1.Pod)
	now, has := current.(*v1.Pod)
	if had && has && before.Spec.NodeName == now.Spec.NodeName && podEnded(before) == podEnded(now) {
		return nil
	}
	for _, p := range []*v1.Pod{before, now} {
		if p != nil && p.Spec.NodeName != "" && len(claimKeysOf(p)) > 0 {
			nodes = append(nodes, p.Spec.NodeName)
		}
	}
	return slices.Compact(nodes)
}

// claimChanged returns the nodes of the pods that may be waiting for the claim.
func (c *attachController) claimChanged(o any) []string {
	claim := o.(*v1.PersistentVolumeClaim)
	return c.nodesUsing(claim.Namespace, claim.Name)
}

func (c *attachController) volumeChanged(o any) []string {
	if claim := o.(*v1.PersistentVolume).Spec.ClaimRef; claim != nil {
		return c.nodesUsing(claim.Namespace, claim.Name)
	}
	return nil
}

func attachmentChanged(old, current any) []string {
	if a, exists := current.(*storagev1.VolumeAttachment); exists {
		return []string{a.Spec.NodeName}
	}
	return []string{old.(*storagev1.VolumeAttachment).Spec.NodeName, detachedKey}
}

func (c *attachController) nodesUsing(namespace, claim string) (keys []string) {
	pods, err := podsUsing(c.index, namespace, claim)
	if err != nil {
		return nil
	}
	for _, p := range pods {
		if p.Spec.NodeName != "" {
			keys = append(keys, p.Spec.NodeName)
		}
	}
	return keys
}

// nodeChanged returns the key of a node that was added or deleted, or whose volumes, readiness or
// out-of-service taint changed.
func nodeChanged(old, current any) []string {
	before, had := old.(*v1.Node)
	now, has := current.(*v1.Node)
	if !has {
		return []string{before.Name}
	}
	if had && equality.Semantic.DeepEqual(before.Status.VolumesInUse, now.Status.VolumesInUse) && slices.Equal(before.Status.VolumesAttached, now.Status.VolumesAttached) &&
		outOfService(before) == outOfService(now) && isNodeReady(before) == isNodeReady(now) {
		return nil
	}
	return []string{now.Name}
}
