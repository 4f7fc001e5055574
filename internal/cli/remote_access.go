package cli

import (
	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/kubeconfig"
	"github.com/proa-project/proa/internal/cluster/userconfig"
)

func newKubeconfig(findCluster clusterFinder) *cobra.Command {
	var server string
	cmd := &cobra.Command{
		Use:   "kubeconfig",
		Short: "Print a kubeconfig file for other machines",
		Long: `Print a kubeconfig file with which kubectl on another machine administers the cluster.

It has a context for each of the cluster's servers: proa, proa-2, proa-3. If a name leads to
the addresses of all servers, name it with --server: kubectl then uses any that answers.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := findCluster()
			if err != nil {
				return err
			}
			if err := userconfig.UseCluster(l); err != nil {
				return err
			}
			access, err := kubeconfig.Read(l.Kubeconfig(), l.Data)
			if err != nil {
				return err
			}
			urls, err := userconfig.ServerURLs(access.Server, server, currentServers(cmd.Context(), l))
			if err != nil {
				return err
			}
			text, err := userconfig.Remote(access, urls)
			if err != nil {
				return err
			}
			_, err = cmd.OutOrStdout().Write(text)
			return err
		},
	}
	cmd.Flags().StringVar(&server, "server", "", "URL, name or address of the API server, as the other machine reaches it (default: the addresses of all servers)")
	return cmd
}
