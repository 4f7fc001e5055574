package command

import "github.com/spf13/cobra"

type VolumeMoveOptions struct {
	To    string
	From  string
	All   bool
	Force bool
	// These choose between the data of a claim and a copy that the new node has.
	UseExisting, Overwrite bool
}

func (t *Tree) volumeMove() *cobra.Command {
	var opts VolumeMoveOptions
	cmd := &cobra.Command{
		Use:   "move [NAMESPACE/CLAIM...] --to NODE",
		Short: "Move claims to another node",
		Long: `Move local-path claims to another node, with the other claims of their pods.

The data is copied while the pods run. They are then evicted, the last changes are
copied, and their controllers start them on the new node. The old copy is deleted last.
If a move is interrupted, the claim keeps one complete copy: repeat the command.

A host that returns after its claims were restored elsewhere still has its own copies,
which "proa volume ls" lists. --use-existing switches the claims back to those, and
deletes nothing. It also removes the node's out-of-service taint.`,
		Example: `  proa volume move shop/data-db-0 --to m2
  proa volume move --from m1 --all --to m2
  proa volume move shop/data-db-0 --to m2 --use-existing`,
		Annotations: Declare(Changes),
		RunE:        t.run(asOwner(Owner.VolumeMove, &opts), forward),
	}
	cmd.Flags().StringVar(&opts.To, "to", "", "the node that gets the claims")
	cmd.Flags().StringVar(&opts.From, "from", "", "with --all, the node to empty")
	cmd.Flags().BoolVar(&opts.All, "all", false, "move all claims of the node --from")
	cmd.Flags().BoolVar(&opts.Force, "force", false,
		"delete the pods even if they have no controller, their disruption budget forbids it, or they do not fit the new node")
	cmd.Flags().BoolVar(&opts.UseExisting, "use-existing", false,
		"use the copy that the new node already has, and keep the present data on the old node")
	cmd.Flags().BoolVar(&opts.Overwrite, "overwrite", false, "set aside a copy that the new node already has")
	cmd.MarkFlagsMutuallyExclusive("use-existing", "overwrite")
	cmd.MarkFlagsMutuallyExclusive("use-existing", "all")
	cmd.MarkFlagsRequiredTogether("from", "all")
	return cmd
}
