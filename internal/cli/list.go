package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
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
			if format == asJSON {
				return writeJSON(cmd.OutOrStdout(), map[string]any{"clusters": clusters})
			}
			if len(clusters) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "There are no clusters; `proa up` creates one")
				return nil
			}
			return printClusters(cmd.OutOrStdout(), clusters)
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

func printClusters(w io.Writer, clusters []inventory.Cluster) error {
	t := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	fmt.Fprintln(t, "NAME\tSTATE\tTYPE\tAPI SERVER\tCONTEXT\tDATA DIRECTORY")
	for _, c := range clusters {
		state, kind, context := "stopped", "system", cmp.Or(c.Context, "-")
		if c.Running {
			state = "running"
		}
		switch {
		case c.Ephemeral:
			kind = "ephemeral"
		case c.Rootless:
			kind = "rootless"
		}
		if c.Current {
			context += " *"
		}
		printRow(t, cmp.Or(c.Name, "-"), state, kind, cmp.Or(c.APIServer, "-"), context, c.DataDir)
	}
	return t.Flush()
}
