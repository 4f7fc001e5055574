// Package nodeapi describes the RuntimeClass of node.k8s.io.
package nodeapi

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resources of the group.
func Resources() []resource.Resource {
	return []resource.Resource{
		runtimeClasses(),
	}
}
