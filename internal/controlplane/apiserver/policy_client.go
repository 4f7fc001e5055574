package apiserver

import (
	"context"
	"fmt"
	"sync"

	"k8s.io/apiserver/pkg/admission"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/openapi"
	"k8s.io/client-go/tools/cache"
)

// policyClient is the API client of the admission plugins. The mutating policy plugin fetches the OpenAPI index every five
// seconds, and the index's hashes take every CRD's document to compute. While no MutatingAdmissionPolicy exists, the plugin
// therefore gets an index that is fetched on its first use.
type policyClient struct {
	kubernetes.Interface
	s *Server
}

func (c policyClient) Discovery() discovery.DiscoveryInterfaces {
	return policyDiscovery{c.Interface.Discovery(), c.s}
}

type policyDiscovery struct {
	discovery.DiscoveryInterfaces
	s *Server
}

func (d policyDiscovery) OpenAPIV3() openapi.Client {
	return policyOpenAPI{d.DiscoveryInterfaces.OpenAPIV3(), d.s}
}

type policyOpenAPI struct {
	openapi.Client
	s *Server
}

func (c policyOpenAPI) Paths() (map[string]openapi.GroupVersion, error) {
	s := c.s
	policies := s.informers.Admissionregistration().V1().MutatingAdmissionPolicies().Informer()
	hasPolicies := func() bool { return len(policies.GetStore().ListKeys()) > 0 }

	// The first index includes the existing CRDs, if a mutating policy may need their schemas.
	if !isClosed(s.schemasListed) {
		defer close(s.schemasListed) // the plugin calls Paths from one goroutine
		if cache.WaitFor(s.lifetime, "", policies.HasSyncedChecker()) && hasPolicies() {
			cache.WaitFor(s.lifetime, "", s.definitionHandlers...)
		}
	}

	if hasPolicies() {
		return c.Client.Paths()
	}
	names, err := s.openapi.Names()
	return lazyIndex(names, c.Client), err
}

// lazyIndex returns an index of the named documents, which asks the client only when one of them is used.
func lazyIndex(names []string, client openapi.Client) map[string]openapi.GroupVersion {
	fetch := sync.OnceValues(client.Paths)
	index := make(map[string]openapi.GroupVersion, len(names))
	for _, name := range names {
		index[name] = lazyDocument{name, fetch}
	}
	return index
}

type lazyDocument struct {
	name  string
	index func() (map[string]openapi.GroupVersion, error)
}

func (d lazyDocument) Schema(contentType string) ([]byte, error) {
	index, err := d.index()
	if err != nil {
		return nil, err
	}
	if index[d.name] == nil {
		return nil, fmt.Errorf("%s has no OpenAPI document", d.name)
	}
	return index[d.name].Schema(contentType)
}

// ServerRelativeURL returns "" if Schema fails.
func (d lazyDocument) ServerRelativeURL() string {
	if index, _ := d.index(); index[d.name] != nil {
		return index[d.name].ServerRelativeURL()
	}
	return ""
}

// withSchemas delays the mutating policy plugin until it has an OpenAPI index, without which it rejects requests.
type withSchemas struct {
	admission.MutationInterface
	listed <-chan struct{}
}

func (w withSchemas) Admit(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	select {
	case <-w.listed:
		return w.MutationInterface.Admit(ctx, a, o)
	case <-ctx.Done():
		return ctx.Err()
	}
}
