// Package cli is the command line of proa. Commands parse flags, call other packages and
// print results; they contain no logic of the cluster.
package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apiserver/pkg/server/flagz"

	"github.com/proa-project/proa/internal/cluster/rootless"
	"github.com/proa-project/proa/internal/config/layout"
)

// ServerConfig is the configuration of a server, from its flags.
type ServerConfig struct {
	Layout     layout.Layout
	APIPort    int    // 0 = the one used before, or 6443
	Kubeconfig string // file to add the cluster to; "" = the one of who calls
	CRISocket  string // of an external runtime; "" = the built-in one
	CNI        CNIConfig
	Etcd       EtcdConfig
	Join       JoinConfig // the remote control plane to join, if any
	NodeIP     netip.Addr // address for other nodes; invalid = detected
	Node       NodeConfig
	Audit      AuditConfig
	// ClusterCIDRs and ServiceCIDRs are the ranges of pods and services, one for each IP
	// family; none = as before, or free ones.
	ClusterCIDRs []netip.Prefix
	ServiceCIDRs []netip.Prefix
	NoService    bool // do not run the server as a systemd service
	// Ephemeral asks for a cluster that is kept in memory and ends with the calling process.
	// Parent is that process once it is known; 0 = a lasting cluster.
	Ephemeral bool
	Parent    int
	APIOnly   bool // run etcd and the API server without a node
	// Controllers selects controllers as kube-controller-manager does; nil = all, or none
	// with APIOnly.
	Controllers []string
	Listener    net.Listener // of the API server; nil = one at APIPort
	Encryption  string       // an EncryptionConfiguration; "" = encryption.yaml in the data folder, if it is there
	// SnapshotInterval is the time between two scheduled snapshots of the cluster; 0 = none.
	SnapshotInterval time.Duration
	// Flags are those of the command, for /flagz.
	Flags flagz.Reader
	// Progress is called with a short description of each stage of the start.
	Progress func(stage string)
	// Ready is called once, when the node is Ready.
	Ready func()
	// Renewed is called when the administrator's kubeconfig has a new certificate.
	Renewed func(ctx context.Context) error
}

// CNIConfig names the CNI plugins that attach pods to the network.
type CNIConfig struct {
	// ConfDir has network configurations; "" = the one used before, or the built-in network.
	ConfDir string `json:"confDir,omitempty"`
	// PluginDirs are where plugins are searched for; none = the usual ones.
	PluginDirs []string `json:"pluginDirs,omitempty"`
}

// EtcdConfig names an external etcd cluster. Without endpoints the one used before is used
// again, or else the embedded etcd. Paths are absolute.
type EtcdConfig struct {
	Endpoints []string `json:"endpoints"`
	CAFile    string   `json:"caFile,omitempty"`
	CertFile  string   `json:"certFile,omitempty"`
	KeyFile   string   `json:"keyFile,omitempty"`
}

// JoinConfig names a remote control plane. Token and CAHash are needed only to join.
type JoinConfig struct {
	Server string // URL; "" = the one joined before, or a local control plane
	Token  string
	CAHash string
}

// AuditConfig says which API requests are audited, and where the events are written.
type AuditConfig struct {
	PolicyFile                  string // "" = audit-policy.yaml in the data folder, if it is there
	LogFile                     string // "" = audit.log among the logs, unless there is a webhook
	LogDays, LogBackups, LogMiB int
	WebhookFile                 string
}

// NodeConfig holds the node's settings, named after kubelet's flags. Empty fields fall back
// to the configuration file, then to the defaults.
type NodeConfig struct {
	File                      string // a KubeletConfiguration; "" = kubelet.yaml in the data folder, if it is there
	Name                      string // for a new cluster; "" = the host's
	ManifestPath, ManifestURL string
	ManifestURLHeaders        []string // name:value
	MaxPods                   int
	EvictionHard              []string // signal<amount
	Labels                    []string // key=value
	Taints                    []string // key=value:effect
	CredentialProviders       string   // a CredentialProviderConfig; "" = credential-providers.yaml in the data folder, if it is there
	CredentialProviderDir     string   // of their programs; "" = credential-providers in the data folder
}

// Servers are the functions that main injects, so that this package does not import the
// components that they run.
type Servers struct {
	All     func(ctx context.Context, c ServerConfig) error
	Runtime func(ctx context.Context, c ServerConfig) error
	Clean   func(ctx context.Context, l layout.Layout, purge bool) error
	Restore func(ctx context.Context, c RestoreConfig) (Restored, error)
	Etcd    func(ctx context.Context, c EtcdServerConfig) error
	API     func(ctx context.Context, c APIServerConfig) error
	// CheckPrograms returns an error if a program is missing that All needs to run pods.
	CheckPrograms func() error
}

// errSilent makes the exit code 1 without printing anything: the command has printed the reason.
var errSilent = errors.New("")

// errNotRoot is returned when the cluster's files may be read by root alone.
var errNotRoot = errors.New("this takes root: run it again with sudo")

// Main runs the command line and returns the exit code.
func Main(args []string, servers Servers) int {
	if filepath.Base(args[0]) == "kubectl" {
		args = append([]string{"proa", "kubectl"}, args[1:]...)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	root := newRoot(servers)
	root.SetArgs(args[1:])
	err := root.ExecuteContext(ctx)
	var exit exitCode
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return int(exit)
	case !errors.Is(err, errSilent):
		fmt.Fprintln(os.Stderr, "error:", err)
	}
	return 1
}

// exitCode is an error that sets the exit code, such as that of kubectl.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

func newRoot(servers Servers) *cobra.Command {
	root := &cobra.Command{
		Use:           "proa",
		Short:         "Kubernetes Pods from one binary",
		Version:       versionText(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	var data string
	root.PersistentFlags().StringVar(&data, "data-dir", layout.DefaultData, "folder that holds the cluster")
	findCluster := func() (layout.Layout, error) {
		if data == layout.DefaultData {
			return layout.For(defaultFolder())
		}
		return layout.For(data)
	}
	root.AddCommand(
		withRootless(newUp(findCluster), findCluster, rootless.Lasting),
		withRootless(newDown(findCluster, servers.Clean), findCluster, rootless.Ending),
		newStatus(findCluster),
		withRootless(newServer(findCluster, servers), findCluster, rootless.Lasting),
		newJoin(findCluster),
		newAgent(findCluster, servers.All),
		newToken(findCluster),
		newRuntime(findCluster, servers.Runtime),
		newBackup(findCluster),
		withRootless(newRestore(findCluster, servers.Restore), findCluster, rootless.Temporary),
		withRootless(newRecover(findCluster), findCluster, rootless.Lasting),
		doctorWithRootless(newDoctor(findCluster, servers.CheckPrograms), findCluster),
		newNode(findCluster),
		newKubectl(findCluster),
		newKubeconfig(findCluster),
		imagesWithRootless(newImageCommand(findCluster), findCluster),
		newQuickstart(findCluster),
		newWhy(findCluster),
		newTimeline(findCluster),
		newUI(findCluster),
		newEnvtest(servers),
		newVersion(),
		newUninstall(servers.Clean),
		newMan(),
	)
	root.AddCommand(newRootlessCommands()...)
	refuseUnknownCommands(root)
	return root
}

// refuseUnknownCommands makes the commands that only hold others fail for a name that they don't have. Cobra would print their help and succeed.
func refuseUnknownCommands(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if cmd.HasSubCommands() && !cmd.Runnable() {
			cmd.Args = cobra.NoArgs
			cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
		refuseUnknownCommands(cmd)
	}
}

// clusterFinder returns the layout of the cluster that --data-dir names.
type clusterFinder func() (layout.Layout, error)
