package cli

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apiserver/pkg/server/flagz"
	cliflag "k8s.io/component-base/cli/flag"

	"github.com/proa-project/proa/internal/cluster/backup"
	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/network/podnet"
)

func newServer(findCluster clusterFinder, servers Servers) *cobra.Command {
	var c config.Config
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run the control plane and node in the foreground",
		Long: `Run the control plane and a node in the foreground, for a service manager or a
container. Readiness is reported with sd_notify. Pods keep running when it exits.`,
		Example: `  proa server
  proa server --ephemeral --api-only`,
		Annotations: declare(changes, needsOwner, createsByName),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			c.Flags = flagsOf(cmd)
			if c.Layout, err = findCluster(); err != nil {
				return err
			}
			if err := inheritFromTemplate(cmd.Flags(), c); err != nil {
				return err
			}
			release, err := registerCluster(cmd, &c)
			if err != nil {
				return err
			}
			defer release()
			switch {
			case c.Ephemeral || c.Parent != 0:
				return lifecycle.ServeEphemeral(cmd.Context(), cmd.ErrOrStderr(), c, servers.All)
			case c.APIOnly:
				return errAPIOnly
			case os.Geteuid() != 0:
				return lifecycle.ExecRootless(cmd.ErrOrStderr(), c)
			}
			return lifecycle.Serve(cmd.Context(), cmd.ErrOrStderr(), c, servers.All)
		},
	}
	secretsFlag(cmd.Flags())
	serverFlags(cmd, &c)
	ephemeralFlags(cmd.Flags(), &c)
	templateFlags(cmd.Flags(), &c.Template)
	cmd.Flags().IntVar(&c.Parent, parentFlag, 0, "ID of the process whose exit stops and deletes the cluster")
	_ = cmd.Flags().MarkHidden(parentFlag) // used only by `proa up --ephemeral`; the flag exists, so this cannot fail
	return cmd
}

// serverFlags adds the flags that `up` and `server` share.
func serverFlags(cmd *cobra.Command, c *config.Config) {
	f := cmd.Flags()
	f.IntVar(&c.APIPort, "api-port", 0, "API server port (default: the previous value, or 6443; a free port for a named cluster)")
	f.Var((*prefixes)(&c.ClusterCIDRs), "cluster-cidr", "pod CIDR of a new cluster; for dual-stack, an IPv4 and an IPv6 CIDR separated by a comma (default: 10.42.0.0/16, or the next free range)")
	f.Var((*prefixes)(&c.ServiceCIDRs), "service-cidr", "Service CIDR of a new cluster, or two for dual-stack (default: 10.43.0.0/16 or the next free range, and one per IP family of the pods)")
	f.Var((*file)(&c.Kubeconfig), "kubeconfig", "kubeconfig file to add the cluster to (default: the calling user's ~/.kube/config)")
	f.StringSliceVar(&c.Etcd.Endpoints, "etcd-servers", nil, "URLs of an external etcd cluster (default: embedded etcd)")
	f.Var((*file)(&c.Etcd.CAFile), "etcd-cafile", "CA file for verifying --etcd-servers")
	f.Var((*file)(&c.Etcd.CertFile), "etcd-certfile", "client certificate for --etcd-servers")
	f.Var((*file)(&c.Etcd.KeyFile), "etcd-keyfile", "client key for --etcd-servers")
	f.Var((*file)(&c.Encryption), "encryption-provider-config", "path to an EncryptionConfiguration file for encryption at rest (default: encryption.yaml in the data directory, if present)")
	f.Var((*file)(&c.Authentication), "authentication-config", "path to an AuthenticationConfiguration file for OIDC and anonymous access (default: authentication.yaml in the data directory, if present)")
	f.DurationVar(&c.SnapshotInterval, "snapshot-interval", backup.Interval, "interval between automatic snapshots; 0 disables them")
	f.StringSliceVar(&c.Controllers, "controllers", nil, "controllers to run, in kube-controller-manager's syntax, such as *,-job-controller; -scheduler turns the scheduler off (default: all)")
	f.Var((*addonNames)(&c.Addons), "addons", `built-in addons: "ingress" for Traefik with the Gateway API, or "none" to remove it (default: those installed)`)
	registryFlag(f, &c.Registry)
	auditFlags(f, &c.Audit)
	nodeFlags(f, c)
}

// file is the value of a flag that names a file, or "-". Relative paths become absolute
// because the server runs in another directory.
type file string

var _ pflag.Value = (*file)(nil)

func (f *file) String() string { return string(*f) }

func (f *file) Type() string { return "file" }

func (f *file) IsPath(value string) bool { return value != "-" }

func (f *file) Set(path string) error {
	if path == "" || path == "-" {
		*f = file(path)
		return nil
	}
	abs, err := filepath.Abs(path)
	*f = file(abs)
	return err
}

// prefixes is the value of a flag that names address ranges, separated by commas.
type prefixes []netip.Prefix

var _ pflag.Value = (*prefixes)(nil)

func (p *prefixes) Type() string { return "ranges" }

func (p *prefixes) String() string { return podnet.Join(*p) }

func (p *prefixes) Set(text string) error {
	*p = nil
	for one := range strings.SplitSeq(text, ",") {
		r, err := netip.ParsePrefix(strings.TrimSpace(one))
		if err != nil {
			return err
		}
		*p = append(*p, r)
	}
	return nil
}

// The defaults for rotating the audit log are those of kube-apiserver.
const auditLogMiB, auditLogDays, auditLogBackups = 100, 366, 100

// auditFlags adds the audit flags, using kube-apiserver's flag names.
func auditFlags(f *pflag.FlagSet, c *config.Audit) {
	f.Var((*file)(&c.PolicyFile), "audit-policy-file", "path to an audit Policy file (default: audit-policy.yaml in the data directory, if present)")
	f.Var((*file)(&c.LogFile), "audit-log-path", "path of the audit log, or - for standard output (default: log/audit.log in the data directory, unless a webhook is set)")
	f.IntVar(&c.LogDays, "audit-log-maxage", auditLogDays, "days to keep rotated audit logs; 0 means no limit")
	f.IntVar(&c.LogBackups, "audit-log-maxbackup", auditLogBackups, "number of rotated audit logs to keep; 0 keeps all")
	f.IntVar(&c.LogMiB, "audit-log-maxsize", auditLogMiB, "size in MiB at which the audit log is rotated; 0 disables rotation")
	f.Var((*file)(&c.WebhookFile), "audit-webhook-config-file", "path to the kubeconfig of an audit webhook")
}

// nodeFlags adds the node flags, using the kubelet's flag names.
func nodeFlags(f *pflag.FlagSet, server *config.Config) {
	c := &server.Node
	f.StringVar(&server.CRISocket, "container-runtime-endpoint", "", "CRI socket of an external runtime, such as unix:///run/containerd/containerd.sock, or \"own\" for the built-in one (default: the previous value, or own)")
	f.StringVar(&server.CNI.ConfDir, "cni-conf-dir", "", "CNI configuration directory, such as /etc/cni/net.d, or \"own\" for the built-in network (default: the previous value, or own)")
	f.StringSliceVar(&server.CNI.PluginDirs, "cni-bin-dir", nil, "directories of CNI plugins (default: /opt/cni/bin,/usr/lib/cni)")
	f.StringVar(&server.Network.PodMTU, "pod-mtu", "", "MTU of new pods, or \"auto\" to follow the host's default route (default: the previous value, or auto)")
	f.StringVar(&server.Network.Encryption, "pod-encryption", "", "\"required\" to reach other nodes only by WireGuard, or \"auto\" to allow unencrypted VXLAN as a fallback (default: the previous value, or auto)")
	f.BoolVar(&server.LocalhostPorts, "localhost-ports", true, "on a server, listen on the ports of LoadBalancer Services at 127.0.0.1 and ::1")
	f.TextVar(&server.NodeIP, "node-ip", netip.Addr{}, "IP address at which other hosts reach this one (default: the source address of the route to the server)")
	f.Var((*file)(&c.File), "config", "path to a KubeletConfiguration file (default: kubelet.yaml in the data directory, if present)")
	f.StringVar(&c.Name, "node-name", "", "name of a new node (default: the hostname)")
	f.Var((*file)(&c.ManifestPath), "pod-manifest-path", "directory or file with static pod manifests (default: /etc/kubernetes/manifests)")
	f.StringVar(&c.ManifestURL, "manifest-url", "", "URL to fetch static pod manifests from")
	f.StringSliceVar(&c.ManifestURLHeaders, "manifest-url-header", nil, "HTTP header for --manifest-url, as name:value")
	keepSecret(f, "manifest-url")
	keepSecret(f, "manifest-url-header")
	f.IntVar(&c.MaxPods, "max-pods", 0, "maximum number of pods on the node (default: 110)")
	f.StringSliceVar(&c.EvictionHard, "eviction-hard", nil, "hard eviction thresholds, such as memory.available<100Mi,nodefs.available<10%")
	f.StringSliceVar(&c.Labels, "node-labels", nil, "node labels, as key=value")
	f.Var((*file)(&c.CredentialProviders), "image-credential-provider-config", "path to a CredentialProviderConfig file (default: credential-providers.yaml in the data directory, if present)")
	f.Var((*file)(&c.CredentialProviderDir), "image-credential-provider-bin-dir", "directory of credential provider plugins (default: credential-providers in the data directory)")
	f.StringSliceVar(&c.Taints, "register-with-taints", nil, "taints of a new node, as key=value:effect")
}

// commandFlags are the flags that the CLI handles itself; they are neither passed to the background server nor saved.
// The join token is passed in the environment instead, because process arguments are world-readable.
var commandFlags = []string{
	dataDirFlag, nameFlag, clusterFlag, fileFlag, resetFlag, fromFlag, shareVolumesFlag,
	tokenFlag, "kubeconfig", "service", "ephemeral", "images", "nodes", httpProxyFlag, noProxyFlag,
}

// serverArguments returns the arguments for a background server with the flags of this command.
func serverArguments(command string, l layout.Layout, flags *pflag.FlagSet) []string {
	forServer := settings.FromFlags(flags).Only(func(name string) bool { return !slices.Contains(commandFlags, name) })
	return settings.Command{Name: command, Flags: forServer}.Arguments(l)
}

// flagsOf returns the flags that /flagz shows.
func flagsOf(cmd *cobra.Command) flagz.Reader {
	return flagz.NamedFlagSetsReader{FlagSets: cliflag.NamedFlagSets{FlagSets: map[string]*pflag.FlagSet{cmd.Name(): cmd.Flags()}}}
}

// keepSecret hides the value of a flag at /flagz.
func keepSecret(f *pflag.FlagSet, name string) {
	_ = f.SetAnnotation(name, "classified", []string{"true"}) // fails only for unknown flags
}
