package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/sys/atomicfile"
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
			c := ServerConfig{}
			var err error
			if c.Layout, err = findCluster(); err != nil {
				return err
			}
			if !fileExists(c.Layout.Etcd()) {
				return fmt.Errorf("%s has no embedded etcd: only servers that keep the state in their own etcd can be recovered", c.Layout.Data)
			}
			return recoverAlone(cmd.Context(), cmd, c)
		},
	}
}

func recoverAlone(ctx context.Context, cmd *cobra.Command, c ServerConfig) error {
	if err := atomicfile.Write(c.Layout.ForceNewCluster(), nil, 0o600); err != nil {
		return errors.Join(err, errNotRoot)
	}
	if err := stop(ctx, c.Layout); err != nil {
		return err
	}
	return up(ctx, cmd.OutOrStdout(), cmd.ErrOrStderr(), c, []string{"server", "--data-dir", c.Layout.Data})
}
