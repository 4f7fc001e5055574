package apiserver_test

import (
	"strings"
	"testing"
)

const serviceCIDRYAML = `
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata: {name: more}
spec: {cidrs: [10.99.0.0/24]}
`

func TestServiceCIDRBecomesReady(t *testing.T) {
	t.Parallel()
	_, k := startWithKubectl(t)
	k.stdin(serviceCIDRYAML, "create", "-f", "-")
	k.run("wait", "--for=condition=Ready", "servicecidr/more", "--timeout=60s")
	if got := k.run("get", "servicecidr", "more", "-o", "jsonpath={.metadata.finalizers}"); got != `["networking.k8s.io/service-cidr-finalizer"]` {
		t.Errorf("finalizers: %s", got)
	}
	contains(t, k.run("create", "service", "clusterip", "x", "--clusterip=10.99.0.7", "--tcp=80"), "created")
	k.run("delete", "servicecidr", "more", "--wait=false")
	eventually(t, "the range is kept for the service", func() bool {
		return strings.Contains(k.run("get", "servicecidr", "more", "-o", "yaml"), "There are still IPAddresses referencing the ServiceCIDR")
	})
}
