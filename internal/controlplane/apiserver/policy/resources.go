// Package policy describes the PodDisruptionBudget of the group policy.
package policy

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		podDisruptionBudgets(),
	}
}
