// Package discovery describes the EndpointSlice of discovery.k8s.io.
package discovery

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		endpointSlices(),
	}
}
