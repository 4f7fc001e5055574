// Package resourceapi describes the resources of resource.k8s.io: dynamic resource allocation.
package resourceapi

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resources of the group.
func Resources() []resource.Resource {
	return []resource.Resource{
		deviceClasses(),
		deviceTaintRules(),
		resourceClaims(),
		resourceClaimTemplates(),
		resourceSlices(),
	}
}
