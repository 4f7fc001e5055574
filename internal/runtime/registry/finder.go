package registry

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/runtime/registry/loopback"
)

// probeTimeout is the delay of a pull from an ordinary registry on loopback while no API server responds.
const probeTimeout = 5 * time.Second

// Finder tells a node's image store which image names belong to the cluster's registry.
type Finder struct {
	gateway gatewayTransport
	found   sync.Map // the ports at which the last conclusive probe found the registry
}

// NewFinder returns a Finder that uses the Gateway at a path of the API server.
func NewFinder(config *rest.Config, path string) (*Finder, error) {
	server, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return nil, err
	}
	server.Path = path
	transport, err := rest.TransportFor(config)
	return &Finder{gateway: gatewayTransport{api: transport, base: server}}, err
}

// Transport returns the transport for a registry host if that is the cluster's registry, and otherwise nil.
func (f *Finder) Transport(ctx context.Context, host string) http.RoundTripper {
	port, ok := loopbackPort(host)
	if !ok {
		return nil
	}
	switch f.probe(ctx, host) {
	case http.StatusOK:
		f.found.Store(port, true)
	case http.StatusNotFound:
		f.found.Delete(port)
	}
	if _, ok := f.found.Load(port); !ok {
		return nil
	}
	return f.gateway
}

// probe returns the gateway's status for a host, or 0.
func (f *Finder) probe(ctx context.Context, host string) int {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, "http://"+host+"/v2", nil)
	if err != nil {
		return 0
	}
	resp, err := f.gateway.RoundTrip(req)
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}

func loopbackPort(host string) (port string, ok bool) {
	_, port, err := net.SplitHostPort(host)
	return port, err == nil && loopback.IsHost(host)
}

// gatewayTransport sends the requests for http://localhost:PORT to the Gateway.
type gatewayTransport struct {
	api  http.RoundTripper
	base *url.URL
}

// RoundTrip has the node's permissions, and a manifest can name any URL for a layer. So it checks the path.
func (t gatewayTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if !staysInRegistry(strings.TrimPrefix(req.URL.Path, "/")) {
		return nil, fmt.Errorf("%q is not a path of the registry", req.URL.Path)
	}
	out := req.Clone(req.Context())
	out.URL, out.Host, out.Header = t.base.JoinPath(req.URL.Port(), req.URL.Path), "", http.Header{"Range": req.Header["Range"]}
	resp, err := t.api.RoundTrip(out)
	if err != nil {
		return nil, err
	}
	resp.Request = req
	if size, err := strconv.ParseInt(resp.Header.Get("Content-Length"), 10, 64); err == nil {
		resp.ContentLength = size // the in-process transport leaves it unknown
	}
	return resp, nil
}
