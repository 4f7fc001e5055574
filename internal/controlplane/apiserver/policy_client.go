package apiserver

import (
	"sync/atomic"
	"time"

	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/openapi"
)

// policyClient is the API client of the admission plugins. It returns a cached OpenAPI index while CRDs are changing
// and no MutatingAdmissionPolicy exists. The mutating policy plugin fetches the index every five seconds, and each
// uncached fetch rebuilds all changed documents. That can take 20% of the CPU time while many CRDs are being created.
type policyClient struct {
	kubernetes.Interface
	unsettled func() bool
}

func (c policyClient) Discovery() discovery.DiscoveryInterfaces {
	return policyDiscovery{c.Interface.Discovery(), c.unsettled}
}

type policyDiscovery struct {
	discovery.DiscoveryInterfaces
	unsettled func() bool
}

func (d policyDiscovery) OpenAPIV3() openapi.Client {
	return &settledOpenAPI{Client: d.DiscoveryInterfaces.OpenAPIV3(), unsettled: d.unsettled}
}

type settledOpenAPI struct {
	openapi.Client
	unsettled func() bool
	last      atomic.Pointer[map[string]openapi.GroupVersion]
}

func (s *settledOpenAPI) Paths() (map[string]openapi.GroupVersion, error) {
	if last := s.last.Load(); last != nil && s.unsettled() {
		return *last, nil
	}
	paths, err := s.Client.Paths()
	if err == nil {
		s.last.Store(&paths)
	}
	return paths, err
}

// settlingTime is how long after a CRD change the admission plugins may still get a cached OpenAPI index.
const settlingTime = 5 * time.Second

// schemasUnsettled reports whether a CRD changed within settlingTime and no MutatingAdmissionPolicy exists.
func (s *Server) schemasUnsettled() bool {
	changed := s.definitionChangeAt.Load()
	policies := s.informers.Admissionregistration().V1().MutatingAdmissionPolicies().Informer()
	return changed != nil && time.Since(*changed) < settlingTime && len(policies.GetStore().ListKeys()) == 0
}
