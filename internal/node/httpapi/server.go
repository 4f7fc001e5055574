package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apiserver/pkg/server/flagz"
	"k8s.io/apiserver/pkg/server/statusz"
	"k8s.io/apiserver/pkg/util/compatibility"
	"k8s.io/client-go/tools/record"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
)

// Pods is the part of the node agent that the server uses.
type Pods interface {
	// Pod returns a pod of this node with its newest status. Static pods have their own UID, not that of the mirror pod.
	Pod(ctx context.Context, namespace, name string) (*v1.Pod, bool)
	// Pods returns all pods of this node.
	Pods() []*v1.Pod
}

// Runtime is the part of the container runtime that the server uses.
type Runtime interface {
	ListPodSandbox(context.Context, *runtimeapi.ListPodSandboxRequest) (*runtimeapi.ListPodSandboxResponse, error)
	ListContainers(context.Context, *runtimeapi.ListContainersRequest) (*runtimeapi.ListContainersResponse, error)
	ContainerStatus(context.Context, *runtimeapi.ContainerStatusRequest) (*runtimeapi.ContainerStatusResponse, error)
	ExecSync(context.Context, *runtimeapi.ExecSyncRequest) (*runtimeapi.ExecSyncResponse, error)
	Exec(context.Context, *runtimeapi.ExecRequest) (*runtimeapi.ExecResponse, error)
	Attach(context.Context, *runtimeapi.AttachRequest) (*runtimeapi.AttachResponse, error)
	PortForward(context.Context, *runtimeapi.PortForwardRequest) (*runtimeapi.PortForwardResponse, error)
	CheckpointContainer(context.Context, *runtimeapi.CheckpointContainerRequest) (*runtimeapi.CheckpointContainerResponse, error)
}

// Stats returns the response for /stats/summary. If onlyCPUAndMemory is set, all other stats are omitted.
type Stats func(ctx context.Context, onlyCPUAndMemory bool) (*statsapi.Summary, error)

// component names the server at /flagz and /statusz, as it does in upstream's kubelet.
const component = "kubelet"

// Config configures a Server.
type Config struct {
	NodeName string
	// ServingCert returns the serving certificate, and ClientCA returns the trusted client CAs. The results may change
	// while the server runs.
	ServingCert func() (*tls.Certificate, error)
	ClientCA    func() *x509.CertPool
	// Authenticate authenticates requests that have no client certificate. If nil, such requests are rejected.
	Authenticate Authenticate
	Authorize    Authorize

	Pods    Pods
	Runtime Runtime
	// Streams serves the streaming URLs that Runtime returns, if the runtime is in this process. If nil, requests are
	// proxied to those URLs.
	Streams http.Handler
	// Stats may be nil, in which case /stats/summary returns 404.
	Stats Stats
	// Metrics holds a handler for each path suffix under /metrics ("", "/resource", "/cadvisor", "/probes").
	Metrics map[string]http.Handler
	// Checks holds the named health checks that /healthz runs.
	Checks map[string]func(context.Context) error
	// Configz is shown at /configz, as JSON.
	Configz any
	// Flags are shown at /flagz; may be nil.
	Flags flagz.Reader
	// AddRoutes registers proa-specific routes, which require the nodes/proxy permission. It may be nil.
	AddRoutes func(*http.ServeMux)
	// WithPermit has the handlers of exact paths that need no user, because they check a permit that a command has issued.
	WithPermit map[string]http.Handler
	// PodLogs is the pod log directory, used to find the logs of containers that the runtime no longer knows. It may be empty.
	PodLogs string
	// Checkpoints is the directory for the archives of containers. The first checkpoint creates it.
	Checkpoints string
	// NodeLogs is the directory served at /logs/; may be empty.
	NodeLogs string
	// LogQueries enables queries for the logs of host services (/logs/?query=NAME).
	LogQueries bool
	// Differences records what would fail on Kubernetes; may be nil.
	Differences record.EventRecorder
	Log         *slog.Logger
}

// Server is the node's HTTPS server.
type Server struct {
	cfg   Config
	mux   *http.ServeMux
	reads logReads
}

// New returns a Server.
func New(cfg Config) (*Server, error) {
	if cfg.Authorize == nil || cfg.Pods == nil || cfg.Runtime == nil {
		return nil, errors.New("node HTTP server: Authorize, Pods and Runtime are needed")
	}
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	s := &Server{cfg: cfg, mux: http.NewServeMux()}
	s.routes()
	return s, nil
}

// routes registers all handlers.
func (s *Server) routes() {
	s.mux.HandleFunc("GET /containerLogs/{namespace}/{pod}/{container}", s.containerLogs)
	for _, method := range []string{"GET", "POST"} {
		for _, uid := range []string{"", "/{uid}"} {
			s.mux.HandleFunc(method+" /exec/{namespace}/{pod}"+uid+"/{container}", s.exec)
			s.mux.HandleFunc(method+" /attach/{namespace}/{pod}"+uid+"/{container}", s.attach)
			s.mux.HandleFunc(method+" /portForward/{namespace}/{pod}"+uid, s.portForward)
		}
	}
	s.mux.HandleFunc("POST /run/{namespace}/{pod}/{container}", s.run)
	s.mux.HandleFunc("POST /run/{namespace}/{pod}/{uid}/{container}", s.run)
	s.mux.HandleFunc("POST /checkpoint/{namespace}/{pod}/{container}", s.checkpoint)
	s.mux.HandleFunc("GET /pods", s.pods)
	s.mux.HandleFunc("GET /pods/{$}", s.pods)
	s.mux.HandleFunc("GET /runningpods", s.runningPods)
	s.mux.HandleFunc("GET /runningpods/{$}", s.runningPods)
	s.mux.HandleFunc("GET /stats/summary", s.summary)
	s.mux.HandleFunc("GET /configz", s.configz)
	if s.cfg.Flags != nil {
		flagz.Install(s.mux, component, s.cfg.Flags)
	}
	statusz.Install(s.mux, component, statusz.NewRegistry(compatibility.DefaultBuildEffectiveVersion()))
	s.mux.Handle("GET /healthz", s.Health())
	s.mux.Handle("GET /healthz/", s.Health())
	if s.cfg.AddRoutes != nil {
		s.cfg.AddRoutes(s.mux)
	}
	for path, handler := range s.cfg.Metrics {
		s.mux.Handle("GET /metrics"+path, handler)
	}
	s.mux.Handle("GET /logs/", http.StripPrefix("/logs/", s.nodeLogs()))
}

// ServeHTTP authenticates, authorizes and serves a request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if handler := s.cfg.WithPermit[r.URL.Path]; handler != nil {
		handler.ServeHTTP(w, r)
	} else if s.authorizeRequest(w, r) {
		s.mux.ServeHTTP(w, r)
	}
}

// Trusted returns a handler that skips authentication and authorization. It is for an in-process API server that has
// already authorized the request.
func (s *Server) Trusted() http.Handler { return s.mux }

// Serve serves HTTPS on the listener until ctx is canceled.
func (s *Server) Serve(ctx context.Context, listener net.Listener) error {
	if s.cfg.ServingCert == nil {
		return errors.New("node HTTP server: no serving certificate")
	}
	server := &http.Server{
		Handler:           s,
		ReadHeaderTimeout: 30 * time.Second,
		IdleTimeout:       90 * time.Second,
		// Log failed handshakes and dropped connections at debug level, since only developers need them.
		ErrorLog:    slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug),
		BaseContext: func(net.Listener) context.Context { return ctx },
		TLSConfig:   &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.tls(), nil }},
		// Disable HTTP/2, which does not support the connection upgrades that streaming needs.
		TLSNextProto: map[string]func(*http.Server, *tls.Conn, http.Handler){},
	}
	stop := context.AfterFunc(ctx, func() { server.Close() })
	defer stop()
	err := server.ServeTLS(listener, "", "")
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("node HTTP server: %w", err)
}

func (s *Server) tls() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		// Fetch the certificate for each handshake, because it is renewed while the server runs.
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.cfg.ServingCert() },
		ClientAuth:     tls.VerifyClientCertIfGiven,
		ClientCAs:      s.cfg.ClientCA(),
		NextProtos:     []string{"http/1.1"},
	}
}
