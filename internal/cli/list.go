package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/inventory"
	"github.com/proa-project/proa/internal/cluster/userconfig"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/process"
)

func newList() *cobra.Command {
	var format output
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the clusters on this host",
		Long: `List the clusters on this host, running or stopped. A * marks kubectl's current
context. Select a cluster with --name or, if it has no name, with --data-dir.`,
		Example: `  proa list
  proa list -o json`,
		Annotations: declare(reads, needsNothing),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			clusters := inventory.List(userconfig.CallersFiles())
			for i, c := range clusters {
				clusters[i].Ephemeral = c.Ephemeral || c.Running && runsEphemeral(cmd.Context(), c.DataDir)
			}
			clusters = append(clusters, driverClient().List(cmd.Context())...)
			if format == asJSON {
				return writeJSON(cmd.OutOrStdout(), map[string]any{"clusters": clusters})
			}
			if len(clusters) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "There are no clusters; `proa up` creates one")
				return nil
			}
			return inventory.Print(cmd.OutOrStdout(), clusters)
		},
	}
	outputFlag(cmd, &format)
	return cmd
}

// runsEphemeral reports whether the running server has the flags of an ephemeral cluster. Checking for a tmpfs mount is
// not enough, because an ephemeral --api-only cluster might use an ordinary directory.
func runsEphemeral(ctx context.Context, dataDir string) bool {
	l, err := layout.For(dataDir)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	status, err := control.Dial(l.Control()).Status(ctx)
	return err == nil && slices.ContainsFunc(process.Arguments(status.PID), func(arg string) bool {
		return arg == "--ephemeral" || strings.HasPrefix(arg, "--"+parentFlag+"=")
	})
}
