package static

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAnOversizedResponseIsRejected(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, maxManifestBytes+1))
	}))
	defer server.Close()
	source := &urlSource{url: server.URL, client: server.Client()}
	if data, err := source.get(t.Context()); err == nil || !strings.Contains(err.Error(), "10 MiB") {
		t.Errorf("read %d bytes, error: %v", len(data), err)
	}
}
