package apiserver

import (
	"sync/atomic"
	"time"

	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/openapi"
)

// policyClient is the client of the admission plugins. The mutating policy plugin fetches the OpenAPI index every five
// seconds, which rebuilds every changed document and can take a fifth of the CPU time while many CRDs are being
// created. The plugin therefore gets a cached index until the CRDs have settled, unless a policy exists that may need a
// fresh index.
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

// settlingTime is how long CRDs must be unchanged to count as settled.
const settlingTime = 5 * time.Second

// schemasUnsettled reports whether a CRD changed within settlingTime and no MutatingAdmissionPolicy exists.
func (s *Server) schemasUnsettled() bool {
	changed := s.definitionChangeAt.Load()
	policies := s.informers.Admissionregistration().V1().MutatingAdmissionPolicies().Informer()
	return changed != nil && time.Since(*changed) < settlingTime && len(policies.GetStore().ListKeys()) == 0
}
