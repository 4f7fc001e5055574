// Package certificates describes the resources of certificates.k8s.io: signing requests and
// trust bundles.
package certificates

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		certificateSigningRequests(),
		clusterTrustBundles(),
		podCertificateRequests(),
	}
}
