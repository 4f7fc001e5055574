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
		Short: "Print an admin kubeconfig for use on other hosts",
		Long: `Print a kubeconfig with administrator credentials for use on other hosts.

It has one context per server: proa, proa-2, proa-3. If a DNS name resolves to all
servers, pass it as --server to get a single context that fails over between them.`,
		Example: `  proa kubeconfig > cluster.yaml
  proa kubeconfig --server api.example.com > cluster.yaml`,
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
	cmd.Flags().StringVar(&server, "server", "", "URL, hostname or IP address at which clients reach the API server (default: the addresses of all servers)")
	return cmd
}
