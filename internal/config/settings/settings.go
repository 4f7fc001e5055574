package settings

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/config/nodespec"
)

// Settings is the resolved value of every setting; the table documents the fields. It is plain data, is passed by
// value, and must not be modified, nor must its slices. The zero value of a Recorded setting keeps the cluster's value.
type Settings struct {
	Kubeconfig string
	NoService  bool
	Nodes      nodespec.Nodes
	Ephemeral  bool
	APIOnly    bool
	Template   Template
	Join       Join

	APIPort        int
	ClusterCIDRs   CIDRs
	ServiceCIDRs   CIDRs
	Isolated       bool
	APIAddress     netip.Addr
	APINames       []string
	BindAddress    netip.Addr
	NodeIP         netip.Addr
	FloatingIP     netip.Addr
	LocalhostPorts bool
	Network        Network
	CNI            CNI

	RoutedInterfaces []string

	Node       Node
	CRISocket  string
	Images     []string // normalized image names, and absolute paths of archives
	Registries Registries

	Kubernetes       kubeversion.Selection
	Addons           []string
	PruneAddons      bool
	Registry         Registry
	Controllers      []string // if nil, all controllers run, unless APIOnly is set
	StorageClass     string
	Issuer           string
	APIAudiences     []string // if empty, the issuer
	JWKSURI          string
	SnapshotInterval time.Duration
	Authentication   string
	AnonymousAuth    *bool
	Encryption       string
	Etcd             Etcd
	Audit            Audit
	Backup           Backup

	Admission       Admission
	SchedulerConfig string
	NodePorts       PortRange
	NodeGracePeriod time.Duration
}

// Bound returns the address of --bind-address, or the zero value if proa listens at all addresses.
func (s Settings) Bound() netip.Addr {
	if addr := s.BindAddress.Unmap(); !addr.IsUnspecified() {
		return addr
	}
	return netip.Addr{}
}

// Resolve parses and validates values, and gives all other settings their defaults. It ignores unknown names.
func Resolve(values Values) (Settings, error) {
	var s Settings
	for _, setting := range table(&s) {
		if err := setting.assign(values[setting.Name]); err != nil {
			return Settings{}, fmt.Errorf("--%s: %w", setting.Name, err)
		}
	}
	return s, nil
}

// Set parses values into settings that are still being assembled. Unlike Resolve, it leaves the other fields unchanged.
func (s *Settings) Set(values Values) error {
	for _, setting := range table(s) {
		if !values.Has(setting.Name) {
			continue
		}
		if err := setting.assign(values[setting.Name]); err != nil {
			return fmt.Errorf("--%s: %w", setting.Name, err)
		}
	}
	return nil
}

// Values returns the settings that differ from their defaults. It is the inverse of Resolve.
func (s Settings) Values() Values {
	values := Values{}
	for _, setting := range table(&s) {
		if elements := setting.elements(); len(elements) > 0 {
			values[setting.Name] = elements
		}
	}
	return values
}

// PrintsKubeconfig reports whether the kubeconfig goes to standard output.
func (s Settings) PrintsKubeconfig() bool {
	return s.Kubeconfig == "-" || s.Ephemeral && s.Kubeconfig == ""
}

// Template specifies the existing cluster or backup from which a new cluster is copied.
type Template struct {
	From string // a cluster's name, a data directory or a backup file; "" = none
	// ShareHostVolumes allows the new cluster to share writable volumes that cannot be copied with the source cluster.
	ShareHostVolumes bool
	Timeout          time.Duration // of the wait for the source cluster's Ready pods; 0 = no wait
	Strict           bool          // that wait also fails for pods whose node, volume or image is not copied
}

// Network holds the settings of a node's pod network. An empty value keeps the recorded one.
type Network struct {
	PodMTU        string // a number, or "auto"
	Encryption    string // "required" or "auto"
	LoadBalancers string // "private" or "public"
	Firewalls     string // "adjust" or "untouched"
	InternalIP    string // "auto" or "pod-cidr"
}

// CNI names the CNI plugins that attach pods to the network.
type CNI struct {
	// ConfDir is the CNI configuration directory. If empty, the previous directory or the built-in network is used.
	ConfDir string `json:"confDir,omitempty"`
	// PluginDirs lists the directories to search for plugins. If empty, the default directories are used.
	PluginDirs []string `json:"pluginDirs,omitempty"`
}

// Etcd specifies an external etcd cluster. If Endpoints is empty, an existing cluster keeps its etcd and a new cluster
// uses the embedded one. File paths are absolute.
type Etcd struct {
	Endpoints []string `json:"endpoints"`
	CAFile    string   `json:"caFile,omitempty"`
	CertFile  string   `json:"certFile,omitempty"`
	KeyFile   string   `json:"keyFile,omitempty"`
}

// Join names a remote control plane. Token and CAHash are needed only to join.
type Join struct {
	Server string // API server URL; "" means the previously joined server, if any
	Token  string
	CAHash string
}

// Admission selects and configures the admission plugins.
type Admission struct {
	Enable, Disable                     []string
	File                                string
	NotReadySeconds, UnreachableSeconds int
}

// Audit specifies which API requests are audited, and where the events are written.
type Audit struct {
	PolicyFile                  string // defaults to audit-policy.yaml in the data directory, if present
	LogFile                     string // defaults to log/audit.log, unless WebhookFile is set
	LogDays, LogBackups, LogMiB int
	WebhookFile                 string
}

// Node holds the node's settings, named after kubelet's flags. Empty fields fall back
// to the configuration file, then to the defaults.
type Node struct {
	File                      string // KubeletConfiguration path; defaults to kubelet.yaml in the data directory
	Name                      string // name of a new node; defaults to the hostname
	ManifestPath, ManifestURL string
	ManifestURLHeaders        []string // name:value
	DefaultManifestPath       string   // has no flag; applies if neither ManifestPath nor the configuration has a path
	MaxPods                   int
	Observe                   bool     // record the failures of pods
	Drills                    bool     // let administrators inject failures
	EvictionHard              []string // thresholds such as memory.available<100Mi
	Labels                    []string // key=value
	Taints                    []string // key=value:effect
	Ports, Mounts             []string // in the syntax of package nodespec
	PrivateHostPaths          *bool    // nil leaves the choice to package host
	SystemPods                []string // the groups of built-in components that get stand-in pods
	ResolveNames              bool     // pods resolve the names of nodes on this host
	RancherLocalPath          bool
	RegisterOnce              bool
	DeviceOwnership           bool // a container's user and group own the devices that it requests
	NoServiceProxy            bool
	Metrics                   []MetricsAddress
	VolumesDir                string // for the data of new local-path volumes; "" means the data directory
	VolumePauseLimit          time.Duration
	Kubelet                   string // fields that override those of File, as JSON
	CredentialProviders       string // CredentialProviderConfig path; defaults to credential-providers.yaml in the data directory
	CredentialProviderDir     string // plugin directory; defaults to credential-providers in the data directory
}

// TokenEnv is the environment variable that may hold the join token. Unlike a flag, it is not
// visible to other users of the host.
const TokenEnv = "PROA_TOKEN"
