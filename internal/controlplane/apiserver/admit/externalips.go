package admit

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
)

// DenyServiceExternalIPs rejects new external IPs. A Service may keep or remove those that it has.
func DenyServiceExternalIPs() admission.Interface {
	return Plugin[*corev1.Service]{Resource: corev1.Resource("services"), Operations: onWrite,
		Check: func(_ context.Context, r Request[*corev1.Service]) error {
			if ips := r.Object.Spec.ExternalIPs; len(ips) == 0 || r.Old != nil && sets.New(r.Old.Spec.ExternalIPs...).HasAll(ips...) {
				return nil
			}
			return admission.NewForbidden(r, errors.New("Use of external IPs is denied by admission control")) //nolint:staticcheck // matches the Kubernetes message
		}}
}
