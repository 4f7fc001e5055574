package loadbalancer

import (
	"fmt"
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestANodeAddsOnlyAFewRoutableAddresses(t *testing.T) {
	n := node("a", v1.ConditionTrue, address(v1.NodeExternalIP, "127.0.0.1"), address(v1.NodeExternalIP, "169.254.0.7"), address(v1.NodeExternalIP, "::ffff:192.0.2.1"))
	for i := range 200 {
		n.Status.Addresses = append(n.Status.Addresses, address(v1.NodeExternalIP, fmt.Sprint("192.0.2.", i+2)))
	}
	if got := addressesOf(n); len(got) != maxNodeAddresses || got[0].String() != "192.0.2.2" {
		t.Errorf("got %v", got)
	}
}
