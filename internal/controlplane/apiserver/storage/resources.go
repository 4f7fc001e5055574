// Package storage describes the resources of storage.k8s.io: StorageClasses and the objects of
// CSI drivers.
package storage

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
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
