package execute

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// The executor that runs preStop hooks at host shutdown has no event recorder.
func TestHookFallsBackToHTTPWithoutAnEventRecorder(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	addr := server.Listener.Addr().(*net.TCPAddr)
	hook := &v1.HTTPGetAction{Scheme: v1.URISchemeHTTPS, Host: addr.IP.String(), Port: intstr.FromInt32(int32(addr.Port))}
	if err := New(Config{HTTP: server.Client()}).sendHTTPHook(t.Context(), &v1.Pod{}, &v1.Container{}, hook); err != nil {
		t.Error(err)
	}
}
