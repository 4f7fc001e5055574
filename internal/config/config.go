package config

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"time"

	"k8s.io/apiserver/pkg/server/flagz"

	"github.com/proa-project/proa/internal/config/layout"
)

// Config is the configuration of one proa process, as given on the command line.
type Config struct {
	Layout     layout.Layout
	APIPort    int    // 0 = the one used before, or 6443
	Kubeconfig string // file to add the cluster to; "" = the calling user's
	CRISocket  string // of an external runtime; "" = the built-in one
	CNI        CNI
	Network    NetworkFlags
	Etcd       Etcd
	Join       Join       // the remote control plane to join, if any
	NodeIP     netip.Addr // address for other nodes; invalid = detected
	Template   Template
	Node       Node
	Audit      Audit
	Registry   Registry
	// ClusterCIDRs and ServiceCIDRs are the ranges of pods and services, one for each IP
	// family; none = as before, or free ones.
	ClusterCIDRs []netip.Prefix
	ServiceCIDRs []netip.Prefix
	NoService    bool // do not run the server as a systemd service
	// Ephemeral requests a cluster that is kept in memory and is deleted when the calling process exits. Parent is that
	// process once it is known; 0 = a persistent cluster.
	Ephemeral bool
	Parent    int
	APIOnly   bool // run etcd and the API server without a node
	// Controllers selects controllers as kube-controller-manager does; nil = all, or none
	// with APIOnly.
	Controllers []string
	Addons      []string     // built-in addons to have installed; nil = as before
	Listener    net.Listener // of the API server; nil = one at APIPort
	Encryption  string       // an EncryptionConfiguration; "" = encryption.yaml in the data directory, if it exists
	// Authentication is an AuthenticationConfiguration; "" = authentication.yaml in the data directory, if it exists.
	Authentication string
	// SnapshotInterval is the time between two scheduled snapshots of the cluster; 0 = none.
	SnapshotInterval time.Duration
	// Nodes is the least number of nodes on this host, including the server's; 0 = as before.
	Nodes int
	// Owner is the server of a local node, and zero for any other process.
	Owner layout.Layout
	// LocalhostPorts serves the ports of LoadBalancer Services on a server's loopback addresses.
	LocalhostPorts bool
	// Registries is the registries.yaml content from proa.yaml. A nil pointer keeps the previously generated file, and
	// a pointer to nil removes it.
	Registries *[]byte
	// Images are the names and archives of images that `proa up` puts on the node.
	Images []string
	// Flags are those of the command, for /flagz.
	Flags flagz.Reader
	// Progress is called with a short description of each stage of the start.
	Progress func(stage string)
	// Ready is called once, when the node is Ready.
	Ready func()
	// Renewed is called when the administrator's kubeconfig has a new certificate.
	Renewed func(ctx context.Context) error
}

// NodeFiles returns the layout that has the node's configuration files, such as registries.yaml. A local node reads those
// of its server.
func (c Config) NodeFiles() layout.Layout { return cmp.Or(c.Owner, c.Layout) }

// IsLocalNode reports whether this process is an additional node on its server's host.
func (c Config) IsLocalNode() bool { return c.Owner.Data != "" }

// CNI names the CNI plugins that attach pods to the network.
type CNI struct {
	// ConfDir has network configurations; "" = the one used before, or the built-in network.
	ConfDir string `json:"confDir,omitempty"`
	// PluginDirs are where plugins are searched for; none = the default.
	PluginDirs []string `json:"pluginDirs,omitempty"`
}

// Etcd specifies an external etcd cluster. Without endpoints, the previous setting applies, or else the embedded etcd.
// Paths are absolute.
type Etcd struct {
	Endpoints []string `json:"endpoints"`
	CAFile    string   `json:"caFile,omitempty"`
	CertFile  string   `json:"certFile,omitempty"`
	KeyFile   string   `json:"keyFile,omitempty"`
}

// Join names a remote control plane. Token and CAHash are needed only to join.
type Join struct {
	Server string // URL; "" = the one joined before, or a local control plane
	Token  string
	CAHash string
}

// Audit specifies which API requests are audited, and where the events are written.
type Audit struct {
	PolicyFile                  string // "" = audit-policy.yaml in the data directory, if it exists
	LogFile                     string // "" = audit.log among the logs, unless there is a webhook
	LogDays, LogBackups, LogMiB int
	WebhookFile                 string
}

// Node holds the node's settings, named after kubelet's flags. Empty fields fall back
// to the configuration file, then to the defaults.
type Node struct {
	File                      string // a KubeletConfiguration; "" = kubelet.yaml in the data directory, if it exists
	Name                      string // for a new cluster; "" = the host's
	ManifestPath, ManifestURL string
	ManifestURLHeaders        []string // name:value
	MaxPods                   int
	EvictionHard              []string // signal<amount
	Labels                    []string // key=value
	Taints                    []string // key=value:effect
	CredentialProviders       string   // a CredentialProviderConfig; "" = credential-providers.yaml in the data directory, if it exists
	CredentialProviderDir     string   // of their binaries; "" = credential-providers in the data directory
}

// TokenEnv is the environment variable that may hold the join token. Unlike a flag, it is not
// visible to other users of the host.
const TokenEnv = "PROA_TOKEN"
