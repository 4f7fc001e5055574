package proxy

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/proa-project/proa/internal/sys/hostnet"
)

// healthServers serve each Service's healthCheckNodePort, which tells external load balancers whether this node has
// endpoints. A port that is in use is retried on the next change.
type healthServers struct {
	addrs  []netip.Addr // nil means all
	cutOff func() bool
	log    *slog.Logger

	mu      sync.Mutex
	servers map[uint16]*healthServer
}

type healthServer struct {
	close  func()
	cutOff func() bool

	mu    sync.Mutex
	check HealthCheck
}

func newHealthServers(addrs []netip.Addr, cutOff func() bool, log *slog.Logger) *healthServers {
	return &healthServers{addrs: addrs, cutOff: cutOff, log: log, servers: map[uint16]*healthServer{}}
}

// sync starts and stops servers to match the desired health checks, which are keyed by port.
func (h *healthServers) sync(want map[uint16]HealthCheck) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for port, s := range h.servers {
		if _, keep := want[port]; !keep {
			s.close()
			delete(h.servers, port)
		}
	}
	for port, check := range want {
		if s, ok := h.servers[port]; ok {
			s.set(check)
			continue
		}
		s, err := h.serve(check)
		if err != nil {
			h.log.Warn("Failed to serve a service's health check port", "service", check.Namespace+"/"+check.Name, "err", err)
			continue
		}
		h.servers[port] = s
	}
}

func (h *healthServers) close() { h.sync(nil) }

func (h *healthServers) serve(check HealthCheck) (*healthServer, error) {
	s := &healthServer{check: check, cutOff: h.cutOff}
	var err error
	s.close, err = serve(h.addrs, int(check.Port), s)
	return s, err
}

// serve handles requests until stop is called.
func serve(addrs []netip.Addr, port int, handler http.Handler) (stop func(), err error) {
	listener, err := hostnet.Listen(addrs, port)
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 5 * time.Second}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(listener) // returns when the server is closed
	}()
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if server.Shutdown(ctx) != nil {
			_ = server.Close()
		}
		<-done
	}, nil
}

func (s *healthServer) set(check HealthCheck) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.check = check
}

// ServeHTTP responds in the format that cloud providers' health checks expect.
func (s *healthServer) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	check := s.check
	s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("X-Load-Balancing-Endpoint-Weight", strconv.Itoa(check.LocalEndpoints))
	healthy := !s.cutOff()
	if check.LocalEndpoints == 0 || !healthy {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(map[string]any{
		"service":             map[string]string{"namespace": check.Namespace, "name": check.Name},
		"localEndpoints":      check.LocalEndpoints,
		"serviceProxyHealthy": healthy,
	})
}
