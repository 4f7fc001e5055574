package cli

import (
	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/config"
)

func newRecover(findCluster clusterFinder) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Continue with this server alone, when most servers of the cluster are lost",
		Long: `Continue with this server alone, when most servers of the cluster are lost for good.

The server becomes the only one of the cluster, with the state that it has; pods keep
running. Changes that only the lost servers had are gone. The command is rejected
while another server responds. Servers that return must join again, with the command that
"proa token create --server" prints here; their volumes stay.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c := config.Config{}
			var err error
			if c.Layout, err = findCluster(); err != nil {
				return err
			}
			args, err := lifecycle.PrepareRecovery(cmd.Context(), cmd.ErrOrStderr(), c.Layout, force)
			if err != nil {
				return err
			}
			return up(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), c, args)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "recover although other servers are running; they stop, and what only they have is lost")
	return cmd
}
