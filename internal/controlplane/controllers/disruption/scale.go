package disruption

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/scale"
)

// scaleReader reads the replicas of any kind of controller that has a scale subresource.
type scaleReader struct {
	mapper meta.ResettableRESTMapper
	scales scale.ScalesGetter
}

// newScaleReader returns a scaleReader that defers API discovery until first use.
func newScaleReader(d discovery.DiscoveryInterface) scaleReader {
	mapper := restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(d))
	return scaleReader{mapper, scale.New(d.RESTClient(), mapper, dynamic.LegacyAPIPathResolverFunc, scale.NewDiscoveryScaleKindResolver(d))}
}

func (r scaleReader) replicas(ctx context.Context, namespace string, ref *metav1.OwnerReference) (int32, error) {
	kind := schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind)
	mapping, err := r.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	if meta.IsNoMatchError(err) {
		r.mapper.Reset() // the kind may be new; rediscover when the budget is retried
	}
	if err != nil {
		return 0, err
	}
	s, err := r.scales.Scales(namespace).Get(ctx, mapping.Resource.GroupResource(), ref.Name, metav1.GetOptions{})
	switch {
	case err != nil:
		return 0, fmt.Errorf("scale subresource of %s %s: %w", ref.Kind, ref.Name, err)
	case s.UID != ref.UID:
		return 0, fmt.Errorf("%s %s was replaced", ref.Kind, ref.Name)
	}
	return s.Spec.Replicas, nil
}
