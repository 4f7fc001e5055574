// Package admissionregistration describes the resources of admissionregistration.k8s.io:
// admission webhooks and admission policies.
package admissionregistration

import "github.com/proa-project/proa/internal/controlplane/apiserver/resource"

// Resources returns the resource definitions of this API group.
func Resources() []resource.Resource {
	return []resource.Resource{
		validatingWebhookConfigurations(),
		mutatingWebhookConfigurations(),
		validatingAdmissionPolicies(),
		validatingAdmissionPolicyBindings(),
		mutatingAdmissionPolicies(),
		mutatingAdmissionPolicyBindings(),
	}
}
