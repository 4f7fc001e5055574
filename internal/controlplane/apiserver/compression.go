package apiserver

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// withoutLocalCompression sends objects to clients on this machine without compression, which costs both sides more time than the
// copying of the bytes that it saves. Go's HTTP client asks for it unless it is told otherwise. OpenAPI specifications stay
// compressed, as they are stored that way.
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
