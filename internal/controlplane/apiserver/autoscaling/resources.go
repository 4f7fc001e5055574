// Package autoscaling describes the HorizontalPodAutoscaler in its versions v1 and v2.
package autoscaling

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		horizontalPodAutoscalersV2(),
		horizontalPodAutoscalersV1(),
	}
}
