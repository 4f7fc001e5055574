package command

import (
	"github.com/spf13/cobra"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/cluster/handle"
	"github.com/proa-project/proa/internal/config/settings"
)

type RestoreOptions struct {
	SettingsOnly bool
	Volumes      bool
	Node         string
	Export       string
	VolumesDir   *string // nil for the node's setting
	S3Config     string
	Identity     string
	AllowPartial bool
	List         bool
	Force        bool
	Before       Moment

	// These select a part of the backup.
	Contents         bool
	Namespace, Claim string
	As, ToNode       string
	Overwrite        bool
}

func (t *Tree) restore() *cobra.Command {
	var opts RestoreOptions
	paths := func() handle.Restore {
		return handle.Restore{Export: opts.Export, VolumesDir: ptr.Deref(opts.VolumesDir, "")}
	}
	cmd := &cobra.Command{
		Use:   "restore [FILE|-|SNAPSHOT|latest|DIRECTORY|s3://BUCKET/PREFIX]",
		Short: "Restore the cluster, a namespace or a claim from a backup or snapshot",
		Long: `Restore the cluster from a backup file, or from one of the snapshots that a running
cluster writes to its data directory. Without an argument, list the snapshots.
Use - to read a backup from standard input. A URL names a backup in S3-compatible
storage, or the prefix whose latest backup is restored. A directory of scheduled
backups, or a copy of the prefix, is restored in the same way.

With --namespace or --claim, restore only that into the running cluster, from the
latest backup that has it. What exists is kept, and no pod starts before its data is
complete. If the command is interrupted, repeat it. --to-node takes claims from a node
that does not respond only after you have turned its host off, and given the node the
taint node.kubernetes.io/out-of-service.

The objects of a namespace come back as they were, and the command names each change.
The pods of a copy from --as reach only each other and DNS.

To restore the whole cluster, stop it first with "proa down". That works on any host;
the node keeps its name. The previous files are set aside in the data directory, as
"replaced", "replaced.2" and so on. To undo a restore, restore that name.

The volumes of local nodes are restored with the cluster.
Those of other nodes are restored on their own hosts, with --volumes. To keep the
cluster's keys off such a host, first copy its volumes to a separate file with --export.`,
		Example: `  proa restore                    # list the snapshots
  proa restore latest
  proa restore cluster.tar.zst
  ssh vault cat cluster.tar.zst | proa restore -
  proa restore s3://backups/prod --s3-config s3.yaml --identity key.txt
  proa restore cluster.tar.zst --contents
  proa restore /mnt/backups --namespace shop --as shop-monday --before 2027-01-05
  proa restore /mnt/backups --claim shop/data-db-0 --to-node m1
  proa restore replaced           # undo the first restore
  proa restore --settings
  proa restore cluster.tar.zst --volumes --node worker --export worker.tar.zst
  proa restore worker.tar.zst --volumes    # on that node`,
		Annotations: Declare(Stops, CreatesByDir, NeedsNoCluster, ReadsFile),
		Args:        cobra.MaximumNArgs(1),
		RunE:        t.run(asOwner(Owner.Restore, &opts), withOptions(handle.Container.Restore, paths)),
	}
	cmd.Flags().BoolVar(&opts.SettingsOnly, "settings", false, "restore only settings and keys, and keep the current state")
	cmd.Flags().BoolVar(&opts.Volumes, "volumes", false, "restore only this node's volumes")
	cmd.Flags().StringVar(&opts.Node, "node", "", "with --volumes, a local node, or this host's node if it has not joined yet")
	cmd.Flags().StringVar(&opts.Export, "export", "",
		"with --volumes and --node, a file to write the volumes to instead of restoring them, or - for standard output")
	cmd.Flags().Var(optionalString(&opts.VolumesDir), "volumes-dir",
		"existing directory for the data of the volumes (default: the node's setting)")
	addS3Flag(cmd, &opts.S3Config)
	cmd.Flags().StringVar(&opts.Identity, "identity", "", "file with the age private key of an encrypted backup")
	cmd.Flags().BoolVar(&opts.List, "list", false, "list the backups in a bucket or directory, and restore nothing")
	cmd.Flags().BoolVar(&opts.AllowPartial, "allow-partial", false,
		"leave out damaged or lost volumes, and objects that the cluster does not serve, instead of failing")
	markFiles(cmd, handle.Input, "identity")
	markFiles(cmd, handle.Output, "export")
	cmd.MarkFlagsMutuallyExclusive("settings", "volumes")
	cmd.MarkFlagsMutuallyExclusive("volumes-dir", "export")
	cmd.Flags().BoolVar(&opts.Force, "force", false,
		"restore even if other servers of the cluster are running, or undo restores out of order; "+
			"with --overwrite, stop pods that cannot be evicted; otherwise, with --to-node, declare that the claims' hosts are off")
	opts.addPartFlags(cmd)
	return cmd
}

func (o *RestoreOptions) addPartFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.Var(&o.Before, "before", `pick the latest backup before a local time such as "2027-01-05 14:30", or an age such as 36h`)
	flags.BoolVar(&o.Contents, "contents", false, "list the backup's namespaces and claims, and restore nothing")
	flags.StringVar(&o.Namespace, "namespace", "", "restore only this namespace, into the running cluster")
	flags.StringVar(&o.Claim, "claim", "", "restore only the claim NAMESPACE/NAME, into the running cluster")
	flags.StringVar(&o.As, "as", "", "with --namespace or --claim, the name of a copy to restore next to the original")
	flags.StringVar(&o.ToNode, "to-node", "", "with --namespace or --claim, the node for the data (default: the claim's own)")
	flags.BoolVar(&o.Overwrite, "overwrite", false, "with --namespace or --claim, replace existing objects and data, and set them aside")
	for _, part := range []string{"contents", "namespace", "claim"} {
		for _, other := range []string{"settings", "volumes", "volumes-dir", "list"} {
			cmd.MarkFlagsMutuallyExclusive(part, other)
		}
	}
	cmd.MarkFlagsMutuallyExclusive("contents", "namespace", "claim")
}

type RecoverOptions struct {
	StartOptions
	Force bool
}

func (t *Tree) recover() *cobra.Command {
	var opts RecoverOptions
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover from a permanent loss of quorum",
		Long: `Make this server the only one of its cluster after a permanent loss of quorum.

The server continues with its own copy of the state, and pods keep running. Writes
that reached only the lost servers are gone. To bring another server back, join it
again with a token from "proa token create --server"; its volumes are kept.

The command is rejected while another server responds, unless --force is set.
A server that is not a systemd service is restarted as a background process.`,
		Example:     "  proa recover",
		Annotations: Declare(Stops),
		Args:        cobra.NoArgs,
		RunE:        t.run(asOwner(Owner.Recover, &opts), nil),
	}
	cmd.Flags().BoolVar(&opts.Force, "force", false,
		"recover even if other servers are running; they stop, and writes that only they have are lost")
	opts.addSettings(cmd, settings.RecoverCommand)
	return cmd
}
