package join

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/controlplane/pki"
)

func TestNodeCertificateIsNotAcceptedFromAnAPIServer(t *testing.T) {
	ca := newTestCA(t)
	for commonName, accepted := range map[string]bool{"kube-apiserver": true, "system:node:kubernetes": false} {
		c, err := ca.Serving(commonName, []string{ServerName}, nil)
		if err != nil {
			t.Fatal(err)
		}
		c.Certificate = append(c.Certificate, ca.Certificate().Raw)
		s := httptest.NewUnstartedServer(http.NotFoundHandler())
		s.TLS = &tls.Config{Certificates: []tls.Certificate{c}}
		s.StartTLS()
		defer s.Close()
		address := s.Listener.Addr().String()
		_, joinErr := fetchCA(t.Context(), &url.URL{Host: address}, pki.CertHash(ca.Certificate()))

		m := &Member{config: Config{Server: s.URL}, servers: openServers(t.TempDir(), address)}
		m.cas.Store(&authorities{pem: ca.CertPEM(), pool: ca.Pool()})
		client, err := rest.HTTPClientFor(m.baseConfig())
		if err != nil {
			t.Fatal(err)
		}
		response, requestErr := client.Get(s.URL)
		if requestErr == nil {
			response.Body.Close()
		}
		for _, err := range []error{joinErr, requestErr} {
			if accepted && err != nil || !accepted && !strings.Contains(fmt.Sprint(err), "not to an API server") {
				t.Errorf("%s: %v", commonName, err)
			}
		}
	}
}
