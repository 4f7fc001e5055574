package proxy

import (
	"fmt"

	v1 "k8s.io/api/core/v1"
)

// Per-Service limits. The rule count grows with ports times addresses or endpoints, so without limits a small Service
// could need gigabytes of memory.
const (
	maxPorts         = 5_000   // each port needs a set, and the kernel finds sets by linear search
	maxFrontends     = 100_000 // ports × addresses
	maxTargets       = 250_000 // ports × endpoints
	maxStickyTargets = 5_000   // like maxTargets, but with session affinity, which needs a set per target
)

// maxNodeAddresses limits how many addresses are read from a Node's status, which is untrusted.
const maxNodeAddresses = 64

// checkLimits returns an error if a Service is too large to be compiled. It takes linear time.
func checkLimits(s *v1.Service, index slicesByPort) error {
	targets := 0
	for _, ports := range index.of(s) {
		for _, p := range ports {
			targets += p.addresses
		}
	}
	ports, addresses := len(s.Spec.Ports), len(s.Spec.ClusterIPs)+len(s.Spec.ExternalIPs)+len(s.Status.LoadBalancer.Ingress)
	switch {
	case ports > maxPorts:
		return fmt.Errorf("it has %d ports, and the limit is %d", ports, maxPorts)
	case ports*addresses > maxFrontends:
		return fmt.Errorf("it has %d ports on each of %d addresses, and the limit is %d in all", ports, addresses, maxFrontends)
	case targets > maxTargets:
		return fmt.Errorf("its ports have %d endpoints in all, and the limit is %d", targets, maxTargets)
	case targets > maxStickyTargets && s.Spec.SessionAffinity == v1.ServiceAffinityClientIP:
		return fmt.Errorf("its ports have %d endpoints in all, and the limit with session affinity is %d", targets, maxStickyTargets)
	}
	return nil
}
