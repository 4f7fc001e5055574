package probe

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func TestHTTPSProbeNegotiatesTheProtocol(t *testing.T) {
	for _, want := range []string{"HTTP/2.0", "HTTP/1.1"} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = w.Write([]byte(r.Proto)) }))
		server.EnableHTTP2 = want == "HTTP/2.0"
		server.StartTLS()
		defer server.Close()
		get := &v1.HTTPGetAction{Scheme: v1.URISchemeHTTPS, Port: intstr.FromInt(portOf(t, server.Listener.Addr()))}
		got, err := newHTTPProber().probe(t.Context(), get, &v1.Container{}, "127.0.0.1", time.Minute)
		if err != nil || got != success(want) {
			t.Errorf("got %+v, %v; want %s", got, err, want)
		}
	}
}
