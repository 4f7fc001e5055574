// Package scheduling describes the PriorityClass of scheduling.k8s.io.
package scheduling

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		priorityClasses(),
	}
}
