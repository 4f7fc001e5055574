package command

import (
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/proa-project/proa/internal/cluster/handle"
)

type KubeconfigOptions struct {
	Server string
	User   string
	Groups []string
	Admin  bool
	TTL    time.Duration

	flags *pflag.FlagSet
}

// IsAdmin reports whether the user is an administrator: on request, or if the command names neither a user nor a group.
func (o KubeconfigOptions) IsAdmin() bool {
	if o.flags.Changed("admin") {
		return o.Admin
	}
	return !o.flags.Changed("name") && !o.flags.Changed("group")
}

func (t *Tree) kubeconfig() *cobra.Command {
	var opts KubeconfigOptions
	cmd := &cobra.Command{
		Use:   "kubeconfig",
		Short: "Print a kubeconfig with a new credential, for use on other hosts",
		Long: `Print a kubeconfig for use on other hosts. Each call issues a new credential, which
"proa credential" lists and revokes. Without --name and --group, it is an administrator's.
Otherwise it has the permissions that RBAC gives that user and those groups, unless you
pass --admin.

It has one context per server: proa, proa-2, proa-3. If a DNS name resolves to all
servers, pass it as --server to get a single context that fails over between them.`,
		Example: `  proa kubeconfig > cluster.yaml
  proa kubeconfig --server api.example.com > cluster.yaml
  proa kubeconfig --name alice --group developers --ttl 8h > alice.yaml
  proa kubeconfig --name bob --admin > bob.yaml`,
		Annotations: Declare(Changes, WritesSecrets),
		Args:        cobra.NoArgs,
		RunE:        t.run(asOwner(Owner.Kubeconfig, &opts), withOptions(handle.Container.Kubeconfig, func() string { return opts.Server })),
	}
	cmd.Flags().StringVar(&opts.Server, "server", "",
		"URL, hostname or IP address at which clients reach the API server (default: the addresses of all servers)")
	cmd.Flags().StringVar(&opts.User, "name", "admin", "user name, as RBAC and the audit log see it")
	cmd.Flags().StringSliceVar(&opts.Groups, "group", nil, "groups of the user")
	cmd.Flags().BoolVar(&opts.Admin, "admin", false, "give the user all permissions, through the group proa:cluster-admins")
	cmd.Flags().DurationVar(&opts.TTL, "ttl", 365*24*time.Hour, "how long the credential is valid")
	opts.flags = cmd.Flags()
	return cmd
}

func (t *Tree) credential() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "credential",
		Short: "List and revoke the credentials in users' kubeconfigs",
		Example: `  proa credential list
  proa credential revoke alice`,
	}
	cmd.AddCommand(t.credentialList(), t.credentialRevoke())
	return cmd
}

type CredentialListOptions struct{ Output Output }

func (t *Tree) credentialList() *cobra.Command {
	var opts CredentialListOptions
	cmd := &cobra.Command{
		Use:         "list",
		Short:       "List the credentials that proa up and proa kubeconfig have issued",
		Example:     "  proa credential list",
		Annotations: Declare(Reads),
		Args:        cobra.NoArgs,
		RunE:        t.run(asOwner(Owner.CredentialList, &opts), forward),
	}
	opts.Output.addFlag(cmd)
	return cmd
}

type CredentialRevokeOptions struct{}

func (t *Tree) credentialRevoke() *cobra.Command {
	return &cobra.Command{
		Use:   "revoke ID|USER...",
		Short: "Revoke credentials on all servers",
		Long: `Revoke credentials by ID, or all those of a user. When the command returns, every
server rejects their next request. The user system:node:NAME stands for the
certificates that a node has had so far.

The kubeconfig in a server's data directory, and those issued by early development
builds, are not listed. To invalidate their copies, run "proa keys rotate" and then
"proa keys retire".`,
		Example: `  proa credential revoke k3fq7zt2ma
  proa credential revoke alice`,
		Annotations: Declare(Changes),
		Args:        cobra.MinimumNArgs(1),
		RunE:        t.run(asOwner(Owner.CredentialRevoke, new(CredentialRevokeOptions)), forward),
	}
}

func (t *Tree) keys() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "Rotate the cluster's CAs and service account key",
		Long: `Rotate the cluster CA, the CAs of the front proxy and etcd, and the service account key
while pods keep running. "rotate" moves the cluster to new keys, and "retire" stops
trusting the old ones.`,
		Example: `  proa keys rotate
  proa keys status
  proa keys retire`,
	}
	cmd.AddCommand(t.keysRotate(), t.keysStatus(), t.keysRetire())
	return cmd
}

type KeysRotateOptions struct{ Timeout time.Duration }

func (t *Tree) keysRotate() *cobra.Command {
	var opts KeysRotateOptions
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Move the cluster to new keys; the old ones stay valid",
		Long: `Generate new keys, and wait until the running servers, the Ready nodes and their pods
use them. The rotation continues if this command is interrupted; run it again to wait.`,
		Example:     "  proa keys rotate",
		Annotations: Declare(Changes),
		Args:        cobra.NoArgs,
		RunE:        t.run(asOwner(Owner.KeysRotate, &opts), handle.Container.ChangeKeys),
	}
	cmd.Flags().DurationVar(&opts.Timeout, "timeout", 3*time.Minute, "how long to wait")
	return cmd
}

type KeysStatusOptions struct{ Output Output }

func (t *Tree) keysStatus() *cobra.Command {
	var opts KeysStatusOptions
	cmd := &cobra.Command{
		Use:         "status",
		Short:       "Show the stage of the rotation, and who still needs the old keys",
		Example:     "  proa keys status",
		Annotations: Declare(Reads),
		Args:        cobra.NoArgs,
		RunE:        t.run(asOwner(Owner.KeysStatus, &opts), forward),
	}
	opts.Output.addFlag(cmd)
	return cmd
}

type KeysRetireOptions struct{ Force bool }

func (t *Tree) keysRetire() *cobra.Command {
	var opts KeysRetireOptions
	cmd := &cobra.Command{
		Use:   "retire",
		Short: "Stop trusting the old keys",
		Long: `Stop trusting the old keys, revoke the join tokens from before the rotation, and replace
the servers' keys for backups. This cannot be undone. The command is rejected while
something is known to need the old keys.`,
		Example:     "  proa keys retire",
		Annotations: Declare(Changes),
		Args:        cobra.NoArgs,
		RunE:        t.run(asOwner(Owner.KeysRetire, &opts), handle.Container.ChangeKeys),
	}
	cmd.Flags().BoolVar(&opts.Force, "force", false, "retire the old keys even if something still needs them")
	return cmd
}
