package proxy

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/standing"
)

// kube-proxy's default ports. Load balancers probe the first; monitoring and tests read the second.
const (
	healthPort  = 10256
	metricsPort = 10249 // on loopback only
)

const (
	// unhealthyAfter is how long syncs must keep failing before the proxy reports itself unhealthy.
	unhealthyAfter = time.Minute
	// removalTaint marks nodes that the cluster autoscaler is about to remove.
	removalTaint = "ToBeDeletedByClusterAutoscaler"
)

// applied records whether the rules are up to date.
type applied struct {
	failing atomic.Pointer[time.Time] // when applying changes started to fail; nil if up to date
}

func (a *applied) set(err error) {
	if err == nil {
		a.failing.Store(nil)
		return
	}
	now := time.Now()
	a.failing.CompareAndSwap(nil, &now)
}

// MetricsHandler serves the paths of kube-proxy's metrics port.
func (*Proxy) MetricsHandler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(Metrics()...)
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))

	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") })
	mux.HandleFunc("GET /proxyMode", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "nftables") })
	return mux
}

// ServeStatus serves kube-proxy's health and metrics ports until ctx is canceled. It skips a port that another process
// uses.
func (p *Proxy) ServeStatus(ctx context.Context) error {
	health := http.NewServeMux()
	health.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { p.writeHealth(w, p.eligible()) })
	health.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { p.writeHealth(w, true) })
	handlers := map[int]http.Handler{healthPort: health}
	if !p.config.MetricsElsewhere {
		handlers[metricsPort] = p.MetricsHandler()
	}

	addrs := map[int][]netip.Addr{healthPort: p.config.ListenAddrs, metricsPort: {netip.AddrFrom4([4]byte{127, 0, 0, 1})}}
	for port, handler := range handlers {
		stop, err := serve(addrs[port], port, handler)
		if err != nil {
			p.config.Log.Info("A kube-proxy port is in use by another process", "err", err)
			continue
		}
		defer stop()
	}
	<-ctx.Done()
	return nil
}

// Problem returns an error if the rules have been out of date for so long that /livez fails.
func (p *Proxy) Problem() error {
	if since := p.applied.failing.Load(); since != nil && time.Since(*since) > unhealthyAfter {
		return fmt.Errorf("the service proxy has failed to update its rules since %s", since.Format(time.RFC3339))
	}
	return nil
}

func (c Config) isCutOff() bool { return c.CutOff != nil && c.CutOff() }

// eligible reports whether load balancers should send new connections to this node.
func (p *Proxy) eligible() bool {
	if p.config.isCutOff() {
		return false
	}
	node, err := p.nodes.Get(p.config.Node)
	if err != nil {
		return true
	}
	isRemoved := slices.ContainsFunc(node.Spec.Taints, func(t v1.Taint) bool { return t.Key == removalTaint })
	return node.DeletionTimestamp == nil && !isRemoved && !standing.IsStopping(node)
}

// writeHealth responds in kube-proxy's format.
func (p *Proxy) writeHealth(w http.ResponseWriter, eligible bool) {
	now := time.Now()
	updated := now
	if since := p.applied.failing.Load(); since != nil {
		updated = *since
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if !eligible || now.Sub(updated) > unhealthyAfter {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"lastUpdated": fmt.Sprint(updated), "currentTime": fmt.Sprint(now), "nodeEligible": eligible})
}
