// Package autoscaling describes the HorizontalPodAutoscaler in its versions v1 and v2.
package autoscaling

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resources of the group.
func Resources() []resource.Resource {
	return []resource.Resource{
		horizontalPodAutoscalersV2(),
		horizontalPodAutoscalersV1(),
	}
}
