// Package batch describes the resources of the group batch: Jobs and CronJobs.
package batch

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		jobs(),
		cronJobs(),
	}
}
