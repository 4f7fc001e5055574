package openapi

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-api/pkg/apis/apiextensions/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/kube-openapi/pkg/handler3"
)

func newCRD(plural, kind, version, field string, generation int64) *crd {
	d := &crd{}
	d.Name, d.Generation, d.Spec.Group = plural+".sea.example", generation, "sea.example"
	d.Spec.Names = apiextensionsv1.CustomResourceDefinitionNames{Plural: plural, Kind: kind, ListKind: kind + "List"}
	schema := &apiextensionsv1.JSONSchemaProps{Type: "object", Properties: map[string]apiextensionsv1.JSONSchemaProps{field: {Type: "string"}}}
	d.Spec.Versions = []apiextensionsv1.CustomResourceDefinitionVersion{{Name: version, Served: true, Schema: &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: schema}}}
	d.Status.Conditions = []apiextensionsv1.CustomResourceDefinitionCondition{{Type: apiextensionsv1.Established, Status: apiextensionsv1.ConditionTrue}}
	return d
}

func TestV3FollowsDefinitions(t *testing.T) {
	h := NewHandler()
	events := h.CRDHandler()
	want := func(path, present, absent string) {
		t.Helper()
		body, err := h.fetch(v3Path+path, "application/json")
		if err != nil || !strings.Contains(string(body), present) || strings.Contains(string(body), absent) {
			t.Errorf("%q: want %q and no %q; %v", path, present, absent, err)
		}

		var index handler3.OpenAPIV3Discovery
		response := httptest.NewRecorder()
		h.serveIndex(response, httptest.NewRequest(http.MethodGet, v3Path, nil))
		names, err := h.Names()
		err = errors.Join(err, json.Unmarshal(response.Body.Bytes(), &index))
		if slices.Sort(names); err != nil || !slices.Equal(names, slices.Sorted(maps.Keys(index.Paths))) {
			t.Errorf("the names are %q, want those of the index; %v", names, err)
		}
	}
	const v1 = "/apis/sea.example/v1"
	boat, raft := newCRD("boats", "Boat", "v1", "sails", 1), newCRD("rafts", "Raft", "v1", "paddles", 1)
	pending := boat.DeepCopy()
	pending.Status.Conditions = nil
	events.OnAdd(raft, true)
	events.OnAdd(pending, false)
	want(v1, "paddles", "sails")

	events.OnUpdate(pending, boat)
	events.OnAdd(newCRD("conflicts", "Boat", "v1", "anchors", 1), false)
	want(v1, "sails", "anchors")
	want(v1, "paddles", "anchors")

	events.OnUpdate(boat, newCRD("boats", "Boat", "v1", "masts", 2))
	want(v1, "masts", "sails")

	moved := newCRD("rafts", "Raft", "v2", "paddles", 2)
	events.OnUpdate(raft, moved)
	want(v1, "masts", "paddles")
	want("/apis/sea.example/v2", "paddles", "masts")

	events.OnDelete(cache.DeletedFinalStateUnknown{Obj: moved})
	want("", v1, "sea.example/v2")
}
