// Package flowcontrol describes the resources of flowcontrol.apiserver.k8s.io, which configure
// API priority and fairness.
package flowcontrol

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		flowSchemas(),
		priorityLevelConfigurations(),
	}
}
