// Package nodeapi describes the RuntimeClass of node.k8s.io.
package nodeapi

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		runtimeClasses(),
	}
}
