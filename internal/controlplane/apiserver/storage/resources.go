// Package storage describes the resources of storage.k8s.io: StorageClasses and the objects of
// CSI drivers.
package storage

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resources of the group.
func Resources() []resource.Resource {
	return []resource.Resource{
		storageClasses(),
		csiDrivers(),
		csiNodes(),
		volumeAttachments(),
		csiStorageCapacities(),
		volumeAttributesClasses(),
	}
}
