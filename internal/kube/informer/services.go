package informer

import (
	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"
)

// byService is an index of EndpointSlices that all components share.
const byService = "service"

// ServicesOfPods returns a function that finds the Services that select a pod with these labels. Callers must not
// modify them.
func ServicesOfPods(services cache.SharedIndexInformer) (find func(namespace string, pod map[string]string) []*v1.Service, err error) {
	return Selecting(services, func(s *v1.Service) labels.Selector {
		if len(s.Spec.Selector) == 0 {
			return labels.Nothing()
		}
		return labels.SelectorFromSet(s.Spec.Selector)
	})
}

// SlicesOfServices returns a function that finds the EndpointSlices of a Service. Callers must not modify them.
func SlicesOfServices(informer cache.SharedIndexInformer) (find func(namespace, service string) []*discoveryv1.EndpointSlice, err error) {
	slicesOf, err := Index(informer, byService, func(s *discoveryv1.EndpointSlice) []string {
		return []string{s.Namespace + "/" + s.Labels[discoveryv1.LabelServiceName]}
	})
	return func(namespace, service string) []*discoveryv1.EndpointSlice {
		return slicesOf(namespace + "/" + service)
	}, err
}
