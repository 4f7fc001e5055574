package apiserver

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// withoutLocalCompression disables response compression for clients on this host, where the CPU cost outweighs the
// bandwidth saved. Go's HTTP client requests compression by default. OpenAPI specifications stay compressed, because
// they are stored that way.
func withoutLocalCompression(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/api") && r.Header.Get("Accept-Encoding") != "" && isLocal(r) {
			r.Header.Del("Accept-Encoding")
		}
		next.ServeHTTP(w, r)
	})
}

// isLocal reports whether both ends of the connection have the same address, or the client's is a loopback address.
func isLocal(r *http.Request) bool {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	if client.Addr().Unmap().IsLoopback() {
		return true
	}
	own, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return own != nil && own.AddrPort().Addr().Unmap() == client.Addr().Unmap()
}
