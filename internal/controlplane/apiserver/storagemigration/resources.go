// Package storagemigration describes the StorageVersionMigration of storagemigration.k8s.io.
package storagemigration

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resources of the group.
func Resources() []resource.Resource {
	return []resource.Resource{
		storageVersionMigrations(),
	}
}
