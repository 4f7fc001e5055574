package cni

import (
	"math"

	"github.com/proa-project/proa/internal/kube/quantity"
)

// bandwidth is the argument of the CNI "bandwidth" capability. Rates are in bits per second, bursts in bits.
type bandwidth struct {
	IngressRate  uint64 `json:"ingressRate,omitempty"`
	IngressBurst uint64 `json:"ingressBurst,omitempty"`
	EgressRate   uint64 `json:"egressRate,omitempty"`
	EgressBurst  uint64 `json:"egressBurst,omitempty"`
}

// bandwidthOf returns the limits set by the kubernetes.io/ingress-bandwidth and kubernetes.io/egress-bandwidth
// annotations, or nil if there are none.
func bandwidthOf(annotations map[string]string) *bandwidth {
	rate := func(name string) uint64 {
		q, err := quantity.Parse(annotations["kubernetes.io/"+name+"-bandwidth"])
		if err != nil || q.Sign() <= 0 {
			return 0
		}
		return uint64(q.Value())
	}
	b := bandwidth{IngressRate: rate("ingress"), EgressRate: rate("egress")}
	if b == (bandwidth{}) {
		return nil
	}
	if b.IngressRate > 0 {
		b.IngressBurst = math.MaxInt32
	}
	if b.EgressRate > 0 {
		b.EgressBurst = math.MaxInt32
	}
	return &b
}
