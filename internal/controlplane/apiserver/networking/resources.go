// Package networking describes the resources of networking.k8s.io: Ingresses, NetworkPolicies
// and the addresses of services.
package networking

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		ingresses(),
		ingressClasses(),
		networkPolicies(),
		ipAddresses(),
		serviceCIDRs(),
	}
}
