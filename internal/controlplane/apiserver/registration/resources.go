// Package registration describes the resources of apiregistration.k8s.io. An APIService specifies which server serves a
// version of an API group.
package registration

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	registrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"

	"github.com/proa-project/proa/internal/controlplane/apiserver/resource"
)

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource { return []resource.Resource{apiServices()} }

// AddToScheme registers the external types only. kube-aggregator's install function would register its internal types
// too.
func AddToScheme(s *runtime.Scheme) error {
	s.AddKnownTypes(registrationv1.SchemeGroupVersion, &registrationv1.APIService{}, &registrationv1.APIServiceList{})
	metav1.AddToGroupVersion(s, registrationv1.SchemeGroupVersion)
	return nil
}
