// Package coordination describes the Lease of coordination.k8s.io.
package coordination

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		leases(),
	}
}
