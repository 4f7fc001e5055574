// Package discovery describes the EndpointSlice of discovery.k8s.io.
package discovery

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resources of the group.
func Resources() []resource.Resource {
	return []resource.Resource{
		endpointSlices(),
	}
}
