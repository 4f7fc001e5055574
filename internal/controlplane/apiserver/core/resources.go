package core

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		Pods(),
		Nodes(),
		Namespaces(),
		PodTemplates(),
		services(),
		configMaps(),
		secrets(),
		serviceAccounts(),
		events(),
		endpoints(),
		replicationControllers(),
		persistentVolumes(),
		persistentVolumeClaims(),
		limitRanges(),
		resourceQuotas(),
	}
}
