// Package scheduling describes the PriorityClass of scheduling.k8s.io.
package scheduling

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resources of the group.
func Resources() []resource.Resource {
	return []resource.Resource{
		priorityClasses(),
	}
}
