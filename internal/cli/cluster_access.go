package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/membership/join"
)

// clusterAccess reaches the API and the nodes of a cluster: this machine's node by its control socket, and the others through
// the API server's proxy, with the rights of a kubeconfig's user.
type clusterAccess struct {
	api       kubernetes.Interface // nil on a node that is no server: its own rights are for its own pods alone
	transport http.RoundTripper    // to the API server
	server    *url.URL

	here  control.Status  // zero unless this machine's node is used
	local *control.Client // of that node
}

func kubeconfigFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "kubeconfig", "", `access to the cluster for a machine that is none of its servers: a file that "proa kubeconfig" has printed`)
}

// openAccess returns access by a kubeconfig file or, without one, by what runs on this machine. While the machine's own server
// is down, it uses another one of its cluster.
func openAccess(ctx context.Context, findCluster clusterFinder, kubeconfig string) (*clusterAccess, error) {
	if kubeconfig != "" {
		return accessByFile(kubeconfig, "")
	}
	l, err := findCluster()
	if err != nil {
		return nil, err
	}
	return localAccess(ctx, l)
}

func localAccess(ctx context.Context, l layout.Layout) (*clusterAccess, error) {
	local := control.Dial(l.Control())
	status, err := local.Status(ctx)
	if errors.Is(err, control.ErrNotRunning) {
		if other := join.ReachableServer(ctx, l.Node()); other != "" {
			return accessByFile(l.Kubeconfig(), other)
		}
	}
	if err != nil {
		return nil, err
	}
	a := &clusterAccess{}
	if status.Kubeconfig != "" {
		if a, err = accessByFile(status.Kubeconfig, ""); err != nil {
			return nil, err
		}
	}
	a.here, a.local = status, local
	return a, nil
}

// accessByFile returns access by the current context of a kubeconfig file. server, if not "", replaces its HOST:PORT.
func accessByFile(kubeconfig, server string) (*clusterAccess, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	if server != "" {
		config.Host, config.ServerName = "https://"+server, join.ServerName
	}
	return accessByConfig(config)
}

func accessByConfig(config *rest.Config) (*clusterAccess, error) {
	server, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return nil, err
	}
	transport, err := rest.TransportFor(config)
	if err != nil {
		return nil, err
	}
	api, err := kubernetes.NewForConfig(config)
	return &clusterAccess{api: api, transport: transport, server: server}, err
}

// requireAPI returns an error that says what to do if there is no access to the API.
func (a *clusterAccess) requireAPI() error {
	if a.api != nil {
		return nil
	}
	return fmt.Errorf("%w, or with --kubeconfig and the file that `proa kubeconfig` prints there", errElsewhere(a.here))
}

// errElsewhere returns the error for commands that only work where the control plane runs.
func errElsewhere(node control.Status) error {
	return fmt.Errorf("this is a node of the cluster at %s: do this on the machine of its server", node.APIServer)
}

// node returns a client of the named node.
func (a *clusterAccess) node(name string) *control.Client {
	if name == a.here.Node {
		return a.local
	}
	return control.Through(a.proxy(name, ""))
}

// proxy returns a transport that sends requests to a node's HTTPS server, below a path.
func (a *clusterAccess) proxy(node, below string) http.RoundTripper {
	base := *a.server
	base.Path = path.Join("/", base.Path, "api/v1/nodes", node, "proxy", below)
	return nodeProxy{a.transport, &base}
}

type nodeProxy struct {
	api  http.RoundTripper
	base *url.URL
}

// maxErrorBytes is how much of an answer other than 200 is read.
const maxErrorBytes = 64 << 10

// RoundTrip returns the API server's refusals as errors, so that they aren't taken for answers of the node.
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
		return nil, errors.New("it does not offer this: it has an older release, or another container runtime")
	case !json.Valid(body):
		return nil, fmt.Errorf("%s: %s", resp.Status, bytes.TrimSpace(body))
	}
	answer := *resp
	answer.Body = io.NopCloser(bytes.NewReader(body))
	return &answer, nil
}
