package command

import (
	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/handle"
)

type BackupOptions struct {
	Volumes      bool
	AllowPartial bool
	Recipients   []string
	S3Config     string
	TakeOver     bool
}

func (t *Tree) backup() *cobra.Command {
	var opts BackupOptions
	cmd := &cobra.Command{
		Use:   "backup FILE|-|s3://BUCKET/PREFIX",
		Short: "Back up the running cluster to a file or a bucket",
		Long: `Back up the running cluster's state, keys and settings, and all nodes' local-path
volumes, to a file, and verify the file. On an agent, save only that node's volumes.
A pod that is writing is frozen briefly. The command fails if a volume cannot be
saved consistently, and never replaces a backup with a worse one. If the earlier file
may have the only copy of a volume, as of a deleted claim, it is kept as FILE.kept-TIME.

The file has the cluster's private keys and Secrets, so only its owner can read it. It is
encrypted for the cluster's --backup-recipients. Without those, the command needs
--recipients if the file would have other credentials, such as those of a bucket.
Use - to write it to standard output, and "proa restore" to restore it.

A backup in S3-compatible storage is encrypted, gets a new name below the prefix, and
is never deleted by proa. For scheduled ones, see --backup-to in "proa up --help".

A cluster that was restored on a new host may be a rehearsal, so "proa restore" never
chooses its backups by itself. Run --take-over once it has replaced the original.`,
		Example: `  proa backup cluster.tar.zst
  proa backup state.tar.zst --volumes=false
  proa backup cluster.tar.zst.age --recipients age1…
  proa backup - | ssh vault "umask 077; cat > $(date +%FT%T).tar.zst"
  proa backup s3://backups/prod --recipients age1…
  proa backup s3://backups/prod --take-over`,
		Annotations: Declare(Changes, WritesFile),
		Args:        cobra.ExactArgs(1),
		RunE:        t.run(asOwner(Owner.Backup, &opts), forward),
	}
	cmd.Flags().BoolVar(&opts.Volumes, "volumes", true, "include the data of all nodes' local-path volumes")
	cmd.Flags().BoolVar(&opts.AllowPartial, "allow-partial", false,
		"warn instead of failing if a volume is unreachable or cannot be saved consistently")
	cmd.Flags().StringSliceVar(&opts.Recipients, "recipients", nil,
		"age public keys to encrypt the backup for, or none for clear text (default: the cluster's --backup-recipients)")
	cmd.Flags().BoolVar(&opts.TakeOver, "take-over", false,
		"write no backup, but make a restore from the bucket or directory choose this cluster's backups")
	addS3Flag(cmd, &opts.S3Config)
	return cmd
}

func addS3Flag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "s3-config", "",
		"for a bucket, file with the endpoint and credentials (default: the cluster's, or s3.yaml in the data directory)")
	markFiles(cmd, handle.Input, "s3-config")
}
