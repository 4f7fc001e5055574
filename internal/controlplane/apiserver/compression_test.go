package apiserver

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestNoCompressionForLocalClients(t *testing.T) {
	for _, c := range []struct{ client, server, path, want string }{
		{"127.0.0.1:4000", "127.0.0.1", "/api/v1/pods", ""},
		{"127.0.0.1:4000", "127.0.0.1", "/openapi/v2", "gzip"},
		{"[::1]:4000", "::1", "/apis/apps/v1/deployments", ""},
		{"192.0.2.1:4000", "192.0.2.1", "/api/v1/pods", ""},
		{"192.0.2.2:4000", "192.0.2.1", "/api/v1/pods", "gzip"},
		{"", "192.0.2.1", "/api/v1/pods", "gzip"},
	} {
		got := "nothing"
		handler := withoutLocalCompression(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.Header.Get("Accept-Encoding") }))
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(c.server)})
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, c.path, http.NoBody)
		r.RemoteAddr = c.client
		r.Header.Set("Accept-Encoding", "gzip")
		if handler.ServeHTTP(httptest.NewRecorder(), r); got != c.want {
			t.Errorf("%s from %q to %s: accepts %q, want %q", c.path, c.client, c.server, got, c.want)
		}
	}
}
