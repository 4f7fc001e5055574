package e2e

import (
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestSchedulerServesResourceMetrics(t *testing.T) {
	t.Parallel()
	s := begin(t)
	s.apply(busybox("p", "sleep 3600", "") + "    resources: {requests: {cpu: 1m}}")
	s.until("the pod's request is reported", func() bool {
		return strings.Contains(s.kubectl("get", "--raw", "/metrics/resources"), `kube_pod_resource_request{namespace="`+s.namespace+`"`)
	})
	err := s.client.CoreV1().RESTClient().Get().AbsPath("/metrics/resources").SetHeader("Impersonate-User", "nobody").Do(t.Context()).Error()
	if !apierrors.IsForbidden(err) {
		t.Errorf("a user without a role got %v, want Forbidden", err)
	}
}
