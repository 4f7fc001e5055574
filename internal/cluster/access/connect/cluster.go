package connect

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/cluster/state/control"
)

// Cluster reaches the API and the nodes of a cluster: the local node through its control
// socket, and the others through the API server's proxy, with the permissions of a kubeconfig's user.
type Cluster struct {
	API       kubernetes.Interface // nil on an agent, whose credentials cover only its own pods
	Config    *rest.Config         // of API
	transport http.RoundTripper    // to the API server
	server    *url.URL
	version   atomic.Pointer[string] // the API server's, once known

	RequestTimeout time.Duration // the user's limit for a request, or 0

	LocalStatus control.Status  // status of this host's node; zero if LocalNode is nil
	LocalNode   *control.Client // client of this host's control socket; nil if connected only by kubeconfig
}

// FromConfig connects with a client configuration.
func FromConfig(config *rest.Config) (*Cluster, error) {
	server, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return nil, err
	}
	transport, err := rest.TransportFor(config)
	if err != nil {
		return nil, err
	}
	api, err := kubernetes.NewForConfig(config)
	return &Cluster{API: api, Config: config, transport: transport, server: server, RequestTimeout: config.Timeout}, err
}

// RequireAPI returns an error that says what to do if there is no access to the API.
func (a *Cluster) RequireAPI() error {
	if a.API != nil {
		return nil
	}
	return fmt.Errorf("%w, or with --kubeconfig and the file that `proa kubeconfig` prints there", NotAServer(a.LocalStatus))
}

// NotAServer returns the error for commands that only work where the control plane runs.
func NotAServer(node control.Status) error {
	return fmt.Errorf("this is a node of the cluster at %s: run this command on a server", node.APIServer)
}

// Node returns a client of the named node.
func (a *Cluster) Node(name string) *control.Client {
	if name == a.LocalStatus.Node {
		return a.LocalNode
	}
	return control.Through(a.Proxy(name, ""))
}

// Proxy returns a transport that sends requests to a node's HTTPS server, with the given path prefix.
func (a *Cluster) Proxy(node, below string) http.RoundTripper {
	base := *a.server
	base.Path = path.Join("/", base.Path, "api/v1/nodes", node, "proxy", below)
	return nodeProxy{a.transport, &base}
}

type nodeProxy struct {
	api  http.RoundTripper
	base *url.URL
}

// ErrNotSupported is the error of a request for a route that the node lacks.
var ErrNotSupported = errors.New("not supported: the node runs an external container runtime")

// maxErrorBytes is how much of an error response is read.
const maxErrorBytes = 64 << 10

// RoundTrip sends req to the node through the API server's proxy. If the API server itself rejects the request,
// RoundTrip returns an error, so that the rejection is not mistaken for the node's response.
func (p nodeProxy) RoundTrip(req *http.Request) (*http.Response, error) {
	to := p.base.JoinPath(req.URL.Path)
	to.RawQuery = req.URL.RawQuery
	req = req.Clone(req.Context())
	req.URL, req.Host = to, ""
	resp, err := p.api.RoundTrip(req)
	if err != nil || resp.StatusCode == http.StatusOK {
		return resp, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxErrorBytes))
	var status metav1.Status
	switch {
	case err != nil:
		return nil, err
	case json.Unmarshal(body, &status) == nil && status.Kind == "Status":
		return nil, &apierrors.StatusError{ErrStatus: status}
	case resp.StatusCode == http.StatusNotFound:
		return nil, ErrNotSupported
	case !json.Valid(body):
		return nil, fmt.Errorf("%s: %s", resp.Status, bytes.TrimSpace(body))
	}
	response := *resp
	response.Body = io.NopCloser(bytes.NewReader(body))
	return &response, nil
}
