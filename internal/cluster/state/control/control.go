// Package control is the HTTP API by which commands talk to a running server, on a unix socket in the run directory
// that only root may open.
//
// Each route has a Handle function, which documents it, and a method of Client in the same file. Package app selects
// the routes of the socket, and those that the node's HTTPS server also serves for commands on other hosts.
package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/proa-project/proa/internal/sys/unixsocket"
)

// Status is the state of a server, as `proa status -o json` prints it.
type Status struct {
	Running    bool   `json:"running"`
	Ready      bool   `json:"ready"`           // the node is Ready
	Stage      string `json:"stage,omitempty"` // the current startup stage
	PID        int    `json:"pid,omitempty"`
	KeeperPID  int    `json:"keeperPid,omitempty"`
	Node       string `json:"node,omitempty"`
	APIOnly    bool   `json:"apiOnly,omitempty"`    // no node or container runtime is running
	APIServer  string `json:"apiServer,omitempty"`  // URL; on an agent, of the server that it uses now
	JoinURL    string `json:"joinUrl,omitempty"`    // the URL that an agent was given
	Kubeconfig string `json:"kubeconfig,omitempty"` // path of the admin kubeconfig; empty on an agent
	// Servers lists the names of the cluster's servers; only a server reports it. The API needs at least Quorum of
	// them.
	Servers []string `json:"servers,omitempty"`
	Quorum  int      `json:"quorum,omitempty"`
	// Members has the health of each server, if the cluster has several servers and uses the embedded etcd.
	Members   []Member `json:"members,omitempty"`
	NoQuorum  bool     `json:"noQuorum,omitempty"` // this server rejects writes
	DataDir   string   `json:"dataDir"`
	CRISocket string   `json:"criSocket,omitempty"`
	Proxy     string   `json:"proxy,omitempty"` // the HTTP proxy setting, without credentials
	Version   string   `json:"version"`
	Expiry    Expiry   `json:"expiry,omitzero"`
	Expired   bool     `json:"expired,omitempty"`  // the CA or the node's certificate has expired
	Revoked   bool     `json:"revoked,omitempty"`  // the cluster rejects the agent until it joins again
	ShutDown  bool     `json:"shutDown,omitempty"` // the node admits no pods, after `proa node shutdown`
	NotReady  bool     `json:"notReady,omitempty"` // the node has started, but is not Ready or cannot report that it is
	Problem   string   `json:"problem,omitempty"`  // why the running cluster does not work, such as a full disk

	// KubeletPathsProblem is why the node lacks /var/lib/kubelet and /var/log/pods, such as a running kubelet.
	KubeletPathsProblem string `json:"kubeletPathsProblem,omitempty"`
	// CRISocketProblem is why the node's pods do not find the CRI socket at its well-known path.
	CRISocketProblem string `json:"criSocketProblem,omitempty"`
	// CNIProblems are the reasons why plugins, such as a service mesh's, cannot chain to the pod network or are bypassed,
	// or why pods bypass the node's packet filter.
	CNIProblems []string `json:"cniProblems,omitempty"`
	// EncryptionWarning names the other hosts to which pod traffic is not encrypted.
	EncryptionWarning string `json:"encryptionWarning,omitempty"`

	Configuration

	// Stalls describes the calls of the node's pods that are overdue, such as the mount of a volume whose server is down.
	Stalls []string `json:"stalls,omitempty"`

	Drills []string `json:"drills,omitempty"` // descriptions of the running drills

	Backup *Backup `json:"backup,omitempty"` // nil without --backup-to
	// BackupHealth has the alarms of the off-site backups and of this server's snapshots.
	BackupHealth []BackupHealth `json:"backupHealth,omitempty"`

	Registry        string `json:"registry,omitempty"`        // HOST:PORT of the image registry that this server hosts
	RegistryProblem string `json:"registryProblem,omitempty"` // why the registry failed to start

	Localhost []Forward `json:"localhost,omitempty"` // the ports of LoadBalancer Services
	SafeMode  *SafeMode `json:"safeMode,omitempty"`  // nil unless in safe mode; Problem then mentions it too
	// Published lists the ports of the host that are mapped to nodes, as ADDRESS:PORT/PROTOCOL.
	Published []string `json:"published,omitempty"`
	// NotOnLocalhost maps a Service (namespace/name) to the reason why one of its ports is not served on localhost.
	NotOnLocalhost map[string]string `json:"notOnLocalhost,omitempty"`

	FloatingIP *FloatingIP `json:"floatingIP,omitempty"` // only on a server with --floating-ip

	LoadBalancers string `json:"loadBalancers,omitempty"` // "private" or "public"
	HostFirewalls string `json:"hostFirewalls,omitempty"` // "untouched", if proa adds no rules to them
	// RoutedInterfaces are the interfaces from which other hosts can reach pods and Services at their own addresses.
	RoutedInterfaces []string `json:"routedInterfaces,omitempty"`
	// Exposed lists the cluster's ports on this host that other hosts can reach, unless a firewall blocks them.
	Exposed []ExposedPort `json:"exposed,omitempty"`
	// Metrics describes each port of --metrics-addresses, including those that other hosts cannot reach.
	Metrics []string `json:"metrics,omitempty"`
	// ExposureWarning explains why Exposed may be incomplete, or why LoadBalancers differs from this server's setting.
	ExposureWarning string `json:"exposureWarning,omitempty"`
}

// FloatingIP is what a server knows about the floating IP.
type FloatingIP struct {
	Address string `json:"address"`
	Holder  string `json:"holder,omitempty"`  // the name of a server, or the MAC address of another machine
	Problem string `json:"problem,omitempty"` // why this server cannot take the address
}

// Usable reports whether the node has started and can serve clients.
func (s Status) Usable() bool {
	return s.Ready && !s.NoQuorum && !s.Expired && !s.ShutDown && !s.NotReady
}

// Working reports whether the node is Usable, and none of its components is paused.
func (s Status) Working() bool { return s.Usable() && s.SafeMode == nil }

// Forward is a Service's port that is served on localhost.
type Forward struct {
	Service   string `json:"service"` // namespace/name
	Protocol  string `json:"protocol"`
	Port      uint16 `json:"port"`
	LocalPort uint16 `json:"localPort"`
}

// ErrNotRunning is returned when no server responds on the socket.
var ErrNotRunning = errors.New("proa is not running")

// ErrNotRoot is returned when the caller may not open the socket.
var ErrNotRoot = errors.New("only root may use the control socket: run it again with sudo")

// ImageStorePath is the URL path of the image store API on the node's HTTPS server.
const ImageStorePath = "/imagestore"

// HandleStatus adds GET /status to mux.
func HandleStatus(mux *http.ServeMux, status func() Status) {
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, status()) })
}

func writeJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(value) // fails only if the client has disconnected
}

// Serve serves mux and the routes /status and /stop on the socket until ctx is cancelled.
func Serve(ctx context.Context, socket string, mux *http.ServeMux, status func() Status, stop func()) error {
	l, err := unixsocket.Listen(socket)
	if err != nil {
		return fmt.Errorf("control socket: %w", err)
	}
	HandleStatus(mux, status)
	mux.HandleFunc("POST /stop", func(w http.ResponseWriter, _ *http.Request) {
		// Flush the response first, because stopping the server closes the connection.
		w.Header().Set("Content-Length", "0")
		w.WriteHeader(http.StatusAccepted)
		_ = http.NewResponseController(w).Flush()
		stop()
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	unhook := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer unhook()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Client is a client of one server's control API.
type Client struct {
	http   *http.Client
	remote bool // the node is remote, so a connection error does not imply ErrNotRunning
}

// Dial returns a client that opens a new connection for each request.
func Dial(socket string) *Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return unixsocket.Dial(ctx, socket)
	}
	return &Client{http: &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}}
}

// Through returns a client for a remote node. transport must route requests to that node's HTTPS server.
func Through(transport http.RoundTripper) *Client {
	return &Client{http: &http.Client{Transport: transport}, remote: true}
}

// Status returns the server's status, or ErrNotRunning if there is no server or it exits before it responds.
func (c *Client) Status(ctx context.Context) (Status, error) {
	status, err := get[Status](ctx, c, "/status")
	if connectionLost(err) {
		return Status{}, ErrNotRunning
	}
	return status, err
}

// connectionLost reports whether the error means that the other side was killed.
func connectionLost(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// Stop asks the server to stop, without waiting for it. It returns ErrNotRunning if there is no server.
func (c *Client) Stop(ctx context.Context) error {
	ctx, cancel := bounded(ctx)
	defer cancel()
	resp, err := c.do(ctx, http.MethodPost, "/stop")
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// get decodes the JSON response to a GET request.
func get[T any](ctx context.Context, c *Client, path string) (response T, err error) {
	ctx, cancel := bounded(ctx)
	defer cancel()
	resp, err := c.do(ctx, http.MethodGet, path)
	if err != nil {
		return response, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&response); err != nil {
		return response, fmt.Errorf("read the response to %s: %w", path, err)
	}
	return response, nil
}

func (c *Client) do(ctx context.Context, method, path string) (*http.Response, error) {
	return c.send(ctx, method, path, nil)
}

func (c *Client) send(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://proa"+path, body)
	if err != nil {
		return nil, err
	}
	return c.roundTrip(req)
}

func (c *Client) roundTrip(req *http.Request) (*http.Response, error) {
	resp, err := c.http.Do(req)
	if errors.Is(err, errStalled) {
		return nil, errStalled // without the internal URL
	}
	if err == nil || req.Context().Err() != nil || c.remote {
		return resp, err
	}
	dial, dialing := errors.AsType[*net.OpError](err)
	dialing = dialing && dial.Op == "dial"
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil, ErrNotRoot
	case dialing && !errors.Is(err, syscall.ECONNREFUSED) && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	return nil, ErrNotRunning // nothing listens on the socket, or the server exited during the request
}

// post sends a POST request and returns the response body. The body of a non-200 response becomes the error.
func (c *Client) post(ctx context.Context, path string, body io.Reader) ([]byte, error) {
	resp, err := c.send(ctx, http.MethodPost, path, body)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, fmt.Errorf("read the server's response: %w", err)
	}
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New(strings.TrimSpace(string(response)))
	}
	return response, nil
}
