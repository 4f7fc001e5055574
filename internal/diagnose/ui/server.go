package ui

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
)

//go:embed page
var embedded embed.FS

// Config configures a [Server].
type Config struct {
	API       *rest.Config // the API server, and the credentials that the page uses
	Namespace string       // shown if the user may not list all namespaces
	// Explain returns the diagnosis of the named pod, which is sent to the page as JSON. It must use the same
	// credentials as the API field.
	Explain func(ctx context.Context, namespace, name string) (any, error)
	// Diagnose is like Explain for other objects. The object argument is {resource, name}, or empty for the whole
	// cluster.
	Diagnose func(ctx context.Context, namespace string, object []string) (any, error)
	// Volumes is like Explain for the result of `proa volume ls`.
	Volumes func(context.Context) (any, error)
}

// Server serves the page to the one browser that presents the token of [Server.URL].
type Server struct {
	guard  *guard
	routes http.Handler
}

// New returns a Server. It serves nothing until [Server.Serve] is called.
func New(c Config) (*Server, error) {
	api := rest.CopyConfig(c.API)
	api.QPS = -1 // no client-side rate limit
	api.UserAgent = "proa-ui"
	client, err := kubernetes.NewForConfig(api)
	if err != nil {
		return nil, err
	}
	forward, err := newForwarder(api)
	if err != nil {
		return nil, err
	}
	page, err := fs.Sub(embedded, "page")
	if err != nil {
		return nil, err
	}
	routes := http.NewServeMux()
	routes.Handle("GET /", http.FileServerFS(page))
	routes.Handle("GET /live", serveStream(feed(client.Discovery().RESTClient(), c.Namespace)))
	routes.Handle("GET /log", serveStream(logs(client.CoreV1())))
	routes.Handle("GET /why", serveJSON(func(r *http.Request) (any, error) {
		return c.Explain(r.Context(), r.FormValue("namespace"), r.FormValue("name"))
	}))
	routes.Handle("GET /diagnosis", serveJSON(func(r *http.Request) (any, error) {
		q := r.URL.Query()
		return c.Diagnose(r.Context(), q.Get("namespace"), slices.Concat(q["resource"], q["name"]))
	}))
	routes.Handle("GET /volumes", serveJSON(func(r *http.Request) (any, error) { return c.Volumes(r.Context()) }))
	routes.Handle("POST /edit", serveJSON(serveEdit(client.Discovery())))
	routes.Handle("GET /api/", http.StripPrefix("/api", forward))
	g := newGuard()
	return &Server{guard: g, routes: http.StripPrefix(strings.TrimSuffix(g.path, "/"), routes)}, nil
}

// URL returns the one-time URL that opens the page on a server listening on l.
func (s *Server) URL(l net.Listener) string {
	return "http://" + l.Addr().String() + s.guard.path + "?token=" + s.guard.token
}

// Serve serves requests until ctx is canceled.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{Handler: s, ReadHeaderTimeout: 10 * time.Second}
	server.BaseContext = func(net.Listener) context.Context { return ctx } // Close leaves WebSockets alone
	unhook := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer unhook()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// policy is the Content-Security-Policy. It lets the page load only its own files, and Trusted Types keep the browser
// from parsing strings as markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// ServeHTTP implements [http.Handler].
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	if s.guard.admit(w, r) {
		// Discard client-go's logs, which would report every request that the browser cancels when it leaves a page.
		s.routes.ServeHTTP(w, r.WithContext(klog.NewContext(r.Context(), klog.Logger{})))
	}
}

func serveJSON(respond func(*http.Request) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		report, err := respond(r)
		if err != nil {
			writeError(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(report)
	})
}

// writeError responds with a Status, as the API server does. The page reads its message and its causes.
func writeError(w http.ResponseWriter, err error) {
	code := http.StatusBadGateway
	response := metav1.Status{Message: err.Error()}
	var status apierrors.APIStatus
	if errors.As(err, &status) && status.Status().Code != 0 {
		code = int(status.Status().Code)
		response.Details = status.Status().Details
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(response)
}
