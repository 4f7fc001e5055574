package apiserver_test

import (
	"net/http"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"
)

const deepCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: deeps.limits.example}
spec:
  group: limits.example
  scope: Namespaced
  names: {plural: deeps, singular: deep, kind: Deep}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
`

// TestLimits checks the limits in docs/reference/limits.md: an object at the limit can be stored and read back, and one
// just past it is rejected with the reason.
//
// It does not share the CPU with other tests: the deepest object takes over a second of it, and no write may take 34 s.
func TestLimits(t *testing.T) {
	s, k := startWithKubectl(t)
	k.stdin(deepCRD, "apply", "-f", "-")
	k.awaitServed("deeps.limits.example")
	client := kubernetes.NewForConfigOrDie(s.TLSConfig(t, "admin", "system:masters")).CoreV1().RESTClient()
	configMap := func(name, metadata, data string) string {
		return `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"` + name + `"` + metadata + `},"data":{` + data + `}}`
	}
	const configMaps, deeps = "/api/v1/namespaces/default/configmaps", "/apis/limits.example/v1/namespaces/default/deeps"
	for _, limit := range []struct {
		what, path string
		object     func(name string, past int) string
		code       int
		reason     string
	}{
		{"data of a ConfigMap", configMaps, func(name string, past int) string {
			return configMap(name, "", `"k":"`+strings.Repeat("x", 1<<20+past)+`"`)
		}, http.StatusUnprocessableEntity, "may not be more than 1048576 bytes"},
		{"annotations", configMaps, func(name string, past int) string {
			return configMap(name, `,"annotations":{"k":"`+strings.Repeat("x", 256<<10-1+past)+`"}`, "")
		}, http.StatusUnprocessableEntity, "may not be more than 262144 bytes"},
		{"request", configMaps, func(name string, past int) string {
			object := configMap(name, "", "")
			return object + strings.Repeat(" ", 3<<20-len(object)+past)
		}, http.StatusRequestEntityTooLarge, "limit is 3145728"},
		{"nesting", deeps, func(name string, past int) string {
			n := maxNesting + past
			return `{"apiVersion":"limits.example/v1","kind":"Deep","metadata":{"name":"` + name + `"},"a":` +
				strings.Repeat(`{"a":`, n-1) + "{}" + strings.Repeat("}", n-1) + "}"
		}, http.StatusBadRequest, "max depth"},
	} {
		if limit.path == deeps && detectsRaces() {
			// Tracking managed fields is quadratic in the depth. Instrumented, it takes longer than any request may.
			t.Logf("%s is not checked with the race detector", limit.what)
			continue
		}
		post := func(name string, past int) error {
			return client.Post().AbsPath(limit.path).Body([]byte(limit.object(name, past))).SetHeader("Content-Type", "application/json").Do(t.Context()).Error()
		}
		if err := post("at", 0); err != nil {
			t.Errorf("%s at the limit: %.300v", limit.what, err)
			continue
		}
		if err := client.Get().AbsPath(limit.path, "at").Do(t.Context()).Error(); err != nil {
			t.Errorf("%s at the limit can't be read: %.300v", limit.what, err)
		}
		err := post("past", 1)
		if status, ok := err.(apierrors.APIStatus); !ok || int(status.Status().Code) != limit.code || !strings.Contains(err.Error(), limit.reason) {
			t.Errorf("%s past the limit: %.300v, want status %d with %q", limit.what, err, limit.code, limit.reason)
		}
		if err := client.Get().AbsPath(limit.path).Do(t.Context()).Error(); err != nil {
			t.Errorf("%s: the list can't be read: %.300v", limit.what, err)
		}
		_ = client.Delete().AbsPath(limit.path, "at").Do(t.Context()).Error()
	}
}

// maxNesting is the maximum nesting depth below a field of an object. The server's own fields use the rest of the
// 10,000 decodable levels.
const maxNesting = 9995

func detectsRaces() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
