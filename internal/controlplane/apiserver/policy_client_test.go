package apiserver

import (
	"testing"

	"k8s.io/client-go/openapi"
)

type fixedDocument string

func (d fixedDocument) Schema(string) ([]byte, error) { return []byte(d), nil }
func (d fixedDocument) ServerRelativeURL() string     { return "/" + string(d) }

// countingOpenAPI counts the requests for its index.
type countingOpenAPI struct{ requests int }

func (c *countingOpenAPI) Paths() (map[string]openapi.GroupVersion, error) {
	c.requests++
	return map[string]openapi.GroupVersion{"api/v1": fixedDocument("core")}, nil
}

func TestALazyIndexIsFetchedOnceItIsUsed(t *testing.T) {
	var server countingOpenAPI
	index := lazyIndex([]string{"api/v1", "apis/deleted/v1"}, &server)
	if len(index) != 2 || server.requests != 0 {
		t.Fatalf("%d documents after %d requests, want 2 after none", len(index), server.requests)
	}

	if schema, err := index["api/v1"].Schema("application/json"); string(schema) != "core" {
		t.Errorf("the schema is %q, want core; %v", schema, err)
	}
	deleted := index["apis/deleted/v1"]
	if _, err := deleted.Schema("application/json"); err == nil || deleted.ServerRelativeURL() != "" {
		t.Error("a document that the server lacks has a schema or a URL")
	}
	if server.requests != 1 {
		t.Errorf("%d requests, want 1", server.requests)
	}
}
