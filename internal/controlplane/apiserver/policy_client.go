package apiserver

import (
	"sync/atomic"
	"time"

	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/openapi"
)

// policyClient is the client of the admission plugins. The one of mutating policies asks for the index of the OpenAPI
// documents every five seconds, and for the index each document that has changed is made anew. While many custom
// resources are being defined, that took a fifth of the CPU time. So the plugin gets the last index until the definitions
// have settled, unless there is a policy that may need a new one.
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

// settlingTime is how long no definition has changed when they have settled.
const settlingTime = 5 * time.Second

// schemasUnsettled reports whether definitions of custom resources are being changed, and no mutating policy exists.
func (s *Server) schemasUnsettled() bool {
	changed := s.definitionChangeAt.Load()
	policies := s.informers.Admissionregistration().V1().MutatingAdmissionPolicies().Informer()
	return changed != nil && time.Since(*changed) < settlingTime && len(policies.GetStore().ListKeys()) == 0
}
