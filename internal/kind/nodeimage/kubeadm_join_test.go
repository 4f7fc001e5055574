package nodeimage

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/kind/translate"
)

func TestDiscoveryMatchesTheHashInAnyLetterCase(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler()) // its certificate is its own CA
	defer server.Close()
	hash := pki.CertHash(server.Certificate())
	for pin, want := range map[string]bool{hash: true, strings.ToUpper(hash): true, "sha256:" + strings.Repeat("0", 64): false} {
		_, err := discoverCA(t.Context(), translate.Discovery{Endpoint: server.Listener.Addr().String(), CAHashes: []string{pin}})
		if (err == nil) != want {
			t.Errorf("%s: %v", pin, err)
		}
	}
}
