package main

import (
	"bytes"
	"encoding/json"
	"io"
	"math"
	"os"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/proa-project/proa/internal/userdata/restorer/selective/restoretest"
)

// userAgent marks the scenario's own requests.
const userAgent = "scenario"

// auditPolicy logs every write, except for heartbeats and the API server's own bookkeeping.
const auditPolicy = `
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- level: None
  namespaces: [kube-system, kube-node-lease]
  resources: [{group: coordination.k8s.io}]
- level: None
  resources:
  - {group: authorization.k8s.io}
  - {group: authentication.k8s.io}
  - {group: flowcontrol.apiserver.k8s.io}
  - {group: "", resources: [serviceaccounts/token]}
- level: Metadata
  verbs: [create, update, patch, delete, deletecollection]
`

// auditLog follows the API server's audit log. It shows rejected writes and those that change nothing, unlike a watch.
type auditLog struct {
	path     string
	offset   int64
	written  map[schema.GroupResource]bool // resources that must be listed again
	writes   map[string]int                // the controllers' requests in this step, by resource
	requests []restoretest.Write           // all that are not the scenario's
}

func newAuditLog(path string) auditLog {
	return auditLog{path: path, written: map[schema.GroupResource]bool{}, writes: map[string]int{}}
}

// read processes the new entries, and returns their number.
func (a *auditLog) read() (entries int, err error) {
	f, err := os.Open(a.path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.NewSectionReader(f, a.offset, math.MaxInt32))
	if err != nil {
		return 0, err
	}
	for line := range bytes.Lines(data[:bytes.LastIndexByte(data, '\n')+1]) {
		var entry struct {
			UserAgent, Verb string
			User            struct{ Username string }
			ObjectRef       struct{ APIGroup, Resource, Subresource, Namespace string }
		}
		if err := json.Unmarshal(line, &entry); err != nil {
			return 0, err
		}
		resource := schema.GroupResource{Group: entry.ObjectRef.APIGroup, Resource: entry.ObjectRef.Resource}
		if resource.Group == "events.k8s.io" {
			resource.Group = ""
		}
		a.written[resource] = true
		if entry.UserAgent != userAgent {
			a.writes[resource.Resource]++
			ref := entry.ObjectRef
			a.requests = append(a.requests, restoretest.Write{
				User: entry.User.Username, Verb: entry.Verb, Namespace: ref.Namespace, Resource: ref.Resource, Subresource: ref.Subresource,
			})
		}
		a.offset += int64(len(line))
		entries++
	}
	return entries, nil
}
