package cli

import (
	"net/netip"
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
	"github.com/proa-project/proa/internal/network/podnet"
)

func newServer(findCluster clusterFinder, servers Servers) *cobra.Command {
	var c config.Config
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run the whole cluster in the foreground",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			c.Flags = flagsOf(cmd)
			if c.Layout, err = findCluster(); err != nil {
				return err
			}
			switch {
			case c.Ephemeral || c.Parent != 0:
				return lifecycle.ServeEphemeral(cmd.Context(), cmd.ErrOrStderr(), c, servers.All)
			case c.APIOnly:
				return errAPIOnly
			}
			return lifecycle.Foreground(cmd.Context(), &c, servers.All)
		},
	}
	serverFlags(cmd, &c)
	ephemeralFlags(cmd.Flags(), &c)
	cmd.Flags().IntVar(&c.Parent, parentFlag, 0, "process with which the server ends and deletes the cluster")
	_ = cmd.Flags().MarkHidden(parentFlag) // for `proa up --ephemeral`; fails only for unknown flags
	return cmd
}

// serverFlags adds the flags that `up` and `server` share.
func serverFlags(cmd *cobra.Command, c *config.Config) {
	f := cmd.Flags()
	f.IntVar(&c.APIPort, "api-port", 0, "port of the API server (default: the one used before, or 6443)")
	f.Var((*prefixes)(&c.ClusterCIDRs), "cluster-cidr", "range of a new cluster's pods, or two, IPv4 and IPv6, separated by a comma (default: 10.42.0.0/16, or the next one that is free)")
	f.Var((*prefixes)(&c.ServiceCIDRs), "service-cidr", "range of a new cluster's services, or two (default: 10.43.0.0/16, or the next one that is free, and one of each family of the pods)")
	f.Var((*file)(&c.Kubeconfig), "kubeconfig", "kubeconfig file to add the cluster to (default: ~/.kube/config of the user who runs this)")
	f.StringSliceVar(&c.Etcd.Endpoints, "etcd-servers", nil, "URLs of an etcd cluster outside (default: etcd is built in)")
	f.Var((*file)(&c.Etcd.CAFile), "etcd-cafile", "certificate authority of --etcd-servers")
	f.Var((*file)(&c.Etcd.CertFile), "etcd-certfile", "client certificate for --etcd-servers")
	f.Var((*file)(&c.Etcd.KeyFile), "etcd-keyfile", "client key for --etcd-servers")
	f.Var((*file)(&c.Encryption), "encryption-provider-config", "EncryptionConfiguration file of what is stored (default: encryption.yaml in the data folder, if it is there)")
	f.DurationVar(&c.SnapshotInterval, "snapshot-interval", backup.Interval, "time between two snapshots of the cluster in its data folder; 0: none")
	f.StringSliceVar(&c.Controllers, "controllers", nil, "controllers to run, named and selected as by kube-controller-manager's flag, like *,-job-controller (default: all)")
	auditFlags(f, &c.Audit)
	nodeFlags(f, c)
}

// file is the value of a flag that names a file, or "-". Relative paths become absolute
// because the server runs in another directory.
type file string

var _ pflag.Value = (*file)(nil)

func (f *file) String() string { return string(*f) }

func (f *file) Type() string { return "file" }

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

// auditLogMiB is the default size of an audit log.
const auditLogMiB = 100

// auditFlags adds the audit flags, named as those of kube-apiserver.
func auditFlags(f *pflag.FlagSet, c *config.Audit) {
	f.Var((*file)(&c.PolicyFile), "audit-policy-file", "file that says which requests to the API are audited (default: audit-policy.yaml in the data folder, if it is there)")
	f.Var((*file)(&c.LogFile), "audit-log-path", "where audited requests are written (default: log/audit.log in the data folder, unless there is a webhook)")
	f.IntVar(&c.LogDays, "audit-log-maxage", 0, "days that old audit logs are kept (default: for ever)")
	f.IntVar(&c.LogBackups, "audit-log-maxbackup", 0, "how many old audit logs are kept (default: all)")
	f.IntVar(&c.LogMiB, "audit-log-maxsize", auditLogMiB, "MiB at which a new audit log is begun; 0: never")
	f.Var((*file)(&c.WebhookFile), "audit-webhook-config-file", "kubeconfig of a server that audited requests are sent to")
}

// nodeFlags adds the node's flags, named as those of kubelet.
func nodeFlags(f *pflag.FlagSet, server *config.Config) {
	c := &server.Node
	f.StringVar(&server.CRISocket, "container-runtime-endpoint", "", "CRI socket of another runtime, like unix:///run/containerd/containerd.sock, or \"own\" (default: the one used before, or our own)")
	f.StringVar(&server.CNI.ConfDir, "cni-conf-dir", "", "folder of CNI configurations, like /etc/cni/net.d, whose plugins give pods their network, or \"own\" (default: the one used before, or our own network)")
	f.StringSliceVar(&server.CNI.PluginDirs, "cni-bin-dir", nil, "folders of CNI plugins (default /opt/cni/bin,/usr/lib/cni)")
	f.StringVar(&server.Network.PodMTU, "pod-mtu", "", "MTU of new pods, or \"auto\" for that of the host's default route (default: the one used before, or auto)")
	f.StringVar(&server.Network.Encryption, "pod-encryption", "", "\"required\" to reach other nodes by WireGuard only, or \"auto\" to fall back to plaintext (default: as before, or auto)")
	f.TextVar(&server.NodeIP, "node-ip", netip.Addr{}, "address at which other machines reach this one (default: the one that leads to the server)")
	f.Var((*file)(&c.File), "config", "KubeletConfiguration file of the node (default: kubelet.yaml in the data folder, if it is there)")
	f.StringVar(&c.Name, "node-name", "", "name of a new node (default: the host's)")
	f.Var((*file)(&c.ManifestPath), "pod-manifest-path", "folder, or file, of static pods (default /etc/kubernetes/manifests)")
	f.StringVar(&c.ManifestURL, "manifest-url", "", "URL of static pods' manifests")
	f.StringSliceVar(&c.ManifestURLHeaders, "manifest-url-header", nil, "header, as name:value, for --manifest-url")
	keepSecret(f, "manifest-url-header")
	f.IntVar(&c.MaxPods, "max-pods", 0, "how many pods the node takes (default 110)")
	f.StringSliceVar(&c.EvictionHard, "eviction-hard", nil, "when pods are evicted at once, like memory.available<100Mi,nodefs.available<10%")
	f.StringSliceVar(&c.Labels, "node-labels", nil, "labels of the node, as key=value")
	f.Var((*file)(&c.CredentialProviders), "image-credential-provider-config", "file of programs that have passwords for image registries (default: credential-providers.yaml in the data folder, if it is there)")
	f.Var((*file)(&c.CredentialProviderDir), "image-credential-provider-bin-dir", "folder of these programs (default: credential-providers in the data folder)")
	f.StringSliceVar(&c.Taints, "register-with-taints", nil, "taints of a new node, as key=value:effect")
}

// serverArguments returns the arguments for a background server with the flags of this
// command. The token is left out because every user can read the arguments of a process;
// --kubeconfig and --service are handled by this command itself.
func serverArguments(command string, l layout.Layout, flags *pflag.FlagSet) []string {
	args := []string{command, "--data-dir", l.Data}
	flags.Visit(func(f *pflag.Flag) {
		if slices.Contains([]string{"data-dir", tokenFlag, "kubeconfig", "service", "ephemeral"}, f.Name) {
			return
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			for _, v := range list.GetSlice() {
				args = append(args, "--"+f.Name+"="+v)
			}
			return
		}
		args = append(args, "--"+f.Name+"="+f.Value.String())
	})
	return args
}

// flagsOf returns the flags that /flagz shows.
func flagsOf(cmd *cobra.Command) flagz.Reader {
	return flagz.NamedFlagSetsReader{FlagSets: cliflag.NamedFlagSets{FlagSets: map[string]*pflag.FlagSet{cmd.Name(): cmd.Flags()}}}
}

// keepSecret hides the value of a flag at /flagz.
func keepSecret(f *pflag.FlagSet, name string) {
	_ = f.SetAnnotation(name, "classified", []string{"true"}) // fails only for unknown flags
}
