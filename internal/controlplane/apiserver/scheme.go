package apiserver

import (
	"slices"

	resourcev1 "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/proa-project/proa/internal/controlplane/apiserver/meta"
	"github.com/proa-project/proa/internal/controlplane/apiserver/registry"
	"github.com/proa-project/proa/internal/controlplane/apiserver/resource"
	"github.com/proa-project/proa/internal/controlplane/apiserver/subresource"
)

func newScheme(rs []resource.Resource) (*registry.Scheme, error) {
	return registry.NewScheme(groups, withTaintTime(rs), addAutoscalingConversions, addEventConversions, addEvictionConversions,
		subresource.Options)
}

// withTaintTime sets a DeviceTaintRule's timeAdded while the request is decoded, so that the client becomes the field's
// manager, as upstream. The resource's own Default cannot, because it has no clock.
func withTaintTime(rs []resource.Resource) []resource.Resource {
	rs = slices.Clone(rs)
	for i, r := range rs {
		if _, ok := r.New().(*resourcev1.DeviceTaintRule); ok {
			rs[i].Default = func(obj runtime.Object) {
				meta.SetDefault(&obj.(*resourcev1.DeviceTaintRule).Spec.Taint.TimeAdded, metav1.Now().Rfc3339Copy())
				if r.Default != nil {
					r.Default(obj)
				}
			}
		}
	}
	return rs
}
