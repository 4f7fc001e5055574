// Package storagemigration describes the StorageVersionMigration of storagemigration.k8s.io.
package storagemigration

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		storageVersionMigrations(),
	}
}
