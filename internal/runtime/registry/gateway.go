package registry

import (
	"context"
	"net/http"
	"net/http/httputil"
	"path"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/kubernetes"
)

// NodePath is where the hosting node's HTTPS server has Registry.ReadOnly.
const NodePath = "/registry"

// Gateway serves pulls at an API server, for paths of the form PORT/v2/…. It responds with 404 unless the cluster has a
// registry at that port.
type Gateway struct {
	Local *Registry // nil if this server hosts none
	// Client and Transport lead to the API server, with access to nodes/proxy.
	Client    kubernetes.Interface
	Transport http.RoundTripper
}

// ServeHTTP implements http.Handler.
func (g Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	port, rest, _ := strings.Cut(r.URL.Path, "/")
	if r.Method != http.MethodGet && r.Method != http.MethodHead || !staysInRegistry(rest) {
		http.Error(w, "only pulls are possible here", http.StatusBadRequest)
		return
	}
	if address, _ := g.Local.State(); address == addressOf(port) {
		http.StripPrefix(port, g.Local.ReadOnly()).ServeHTTP(w, r)
		return
	}
	// In-process requests would inherit this one's user and audit event.
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer context.AfterFunc(r.Context(), cancel)()
	switch a, _, err := announced(ctx, g.Client); {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case a.address != addressOf(port) || len(validation.IsDNS1123Subdomain(a.node)) > 0:
		http.NotFound(w, r)
	case rest != "v2": // the registry exists even while its server is down
		g.forward(w, r.WithContext(ctx), a.node, rest)
	}
}

// staysInRegistry reports whether a path is safe to append to NodePath. The rest of a node's API can run commands.
func staysInRegistry(p string) bool {
	return strings.HasPrefix(p+"/", "v2/") && path.Clean(p) == p && !strings.ContainsAny(p, `%?#\`)
}

// forward proxies a request with the server's credentials, so it passes on only the path and the Range header.
func (g Gateway) forward(w http.ResponseWriter, r *http.Request, node, rest string) {
	proxy := httputil.ReverseProxy{Transport: g.Transport, Rewrite: func(p *httputil.ProxyRequest) {
		p.Out.URL = g.Client.CoreV1().RESTClient().Get().Resource("nodes").Name(node).SubResource("proxy").Suffix(NodePath, rest).URL()
		p.Out.Host, p.Out.Header = "", http.Header{"Range": p.In.Header["Range"]}
	}}
	proxy.ServeHTTP(w, r)
}
