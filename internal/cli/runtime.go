package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/config"
)

func newRuntime(findCluster clusterFinder, run config.RunFunc) *cobra.Command {
	return &cobra.Command{
		Use:   "runtime",
		Short: "Run only the container runtime in the foreground",
		Long: `Run only the container runtime in the foreground, for crictl or another node agent.
It serves CRI v1 on a Unix socket and prints the socket's address. Containers keep
running when it exits; "proa down" stops them.`,
		Example:     "  proa runtime --data-dir /var/lib/proa-runtime",
		Annotations: declare(changes, needsOwner, createsByDir),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := findCluster()
			if err != nil {
				return err
			}
			return run(cmd.Context(), config.Config{Layout: l}, config.Hooks{
				Progress: func(string) {},
				Ready:    func() { fmt.Fprintf(cmd.OutOrStdout(), "unix://%s\n", l.CRI()) },
			})
		},
	}
}
