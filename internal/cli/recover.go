package cli

import (
	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/config"
)

func newRecover(findCluster clusterFinder) *cobra.Command {
	return &cobra.Command{
		Use:   "recover",
		Short: "Continue with this server alone, when most servers of the cluster are lost",
		Long: `Continue with this server alone, when most servers of the cluster are lost for good.

The server becomes the only one of the cluster, with the state that it has; pods keep
running. Changes that only the lost servers had are gone. The other servers must not start
again with their old data: run "proa down --purge" there, and let them join again.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c := config.Config{}
			var err error
			if c.Layout, err = findCluster(); err != nil {
				return err
			}
			if err := lifecycle.PrepareRecovery(cmd.Context(), c.Layout); err != nil {
				return err
			}
			return up(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), c, []string{"server", "--data-dir", c.Layout.Data})
		},
	}
}
