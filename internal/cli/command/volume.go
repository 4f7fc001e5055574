package command

import "github.com/spf13/cobra"

func (t *Tree) volume() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "volume",
		Short:   "Manage the data of PersistentVolumeClaims",
		Example: "  proa volume ls\n  proa volume move shop/data-db-0 --to m2",
	}
	cmd.AddCommand(t.volumeList(), t.volumeMove())
	return cmd
}

type VolumeListOptions struct {
	Kubeconfig string
	Output     Output
}

func (t *Tree) volumeList() *cobra.Command {
	var opts VolumeListOptions
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List claims with their nodes, sizes and last backups",
		Long: `List the claims of all namespaces, with their nodes, their used and requested sizes,
and the age of their last consistent backup. Volumes without a claim follow, then the
copies of claims that are not in use, and the directories that no volume owns.`,
		Example: `  proa volume ls
  proa volume ls -o json`,
		Annotations: Declare(Reads),
		Args:        cobra.NoArgs,
		RunE:        t.run(onHost(Host.VolumeList, &opts), forward),
	}
	addKubeconfigFlag(cmd, &opts.Kubeconfig)
	opts.Output.addFlag(cmd)
	return cmd
}
