package volumes

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/missingdata"
)

// nodeChanged marks the claims of the local and hostPath volumes that only a deleted node had, so that they are held (see
// package missingdata). A new host with its name could not tell an empty directory from lost data, as it can for the
// built-in class. A volume that has never had a node stays bound, because its host may have yet to join.
func (c *binder) nodeChanged(old, current any) (keys []string) {
	if current != nil {
		return nil
	}
	gone := old.(*v1.Node)

	// Listers cannot fail.
	volumes, _ := c.volumes.List(labels.Everything())
	nodes, _ := c.nodes.List(labels.Everything())
	for _, volume := range volumes {
		isBuiltIn := volume.Annotations[storagehelpers.AnnDynamicallyProvisioned] == localpath.Provisioner
		if isBuiltIn || volume.Spec.NodeAffinity == nil || missingdata.PathOn(volume, gone) == "" {
			continue
		}
		if slices.ContainsFunc(nodes, func(n *v1.Node) bool { return n.Name != gone.Name && missingdata.PathOn(volume, n) != "" }) {
			continue
		}
		for _, key := range c.index.claimsOf(volume.Name) {
			c.stranded.Store(key, gone)
			keys = append(keys, key)
		}
	}
	return keys
}
