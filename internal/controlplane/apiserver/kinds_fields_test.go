package apiserver_test

import (
	"slices"
	"testing"

	"github.com/proa-project/proa/internal/controlplane/apiserver/apps"
	"github.com/proa-project/proa/internal/controlplane/apiserver/batch"
	"github.com/proa-project/proa/internal/controlplane/apiserver/core"
)

// TestSelectableFields holds the fields that selectors support, besides name and namespace, against those of upstream.
func TestSelectableFields(t *testing.T) {
	want := map[string]string{
		"Event": "involvedObject.apiVersion involvedObject.fieldPath involvedObject.kind involvedObject.name involvedObject.namespace " +
			"involvedObject.resourceVersion involvedObject.uid reason reportingComponent source type",
		"Job":       "status.successful",
		"Namespace": "status.phase",
		"Node":      "spec.unschedulable",
		"Pod": "spec.host spec.hostNetwork spec.nodeName spec.restartPolicy spec.schedulerName spec.serviceAccountName " +
			"status.nominatedNodeName status.phase status.podIP status.podIPs",
		"ReplicationController": "status.replicas",
		"Secret":                "type",
		"Service":               "spec.clusterIP spec.type",
	}
	for _, r := range slices.Concat(core.Resources(), apps.Resources(), batch.Resources()) {
		if got := selectable(r, r.New()); got != want[r.Kind] {
			t.Errorf("%s: %s\nwant %s", r.Kind, got, want[r.Kind])
		}
	}
}
