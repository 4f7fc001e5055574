package cli

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/podcidrs"
	"github.com/proa-project/proa/internal/config/settings"
)

func newPodCIDR(findCluster clusterFinder) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "pod-cidr",
		Short:   "List or add the ranges from which nodes get pod addresses",
		Example: "  proa pod-cidr add 10.48.0.0/12",
	}
	cmd.AddCommand(newPodCIDRAdd(findCluster), &cobra.Command{
		Use:         "list",
		Short:       "List the cluster's pod ranges and how many nodes use them",
		Example:     "  proa pod-cidr list",
		Annotations: declare(reads, needsOwner),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := openRanges(cmd.Context(), findCluster)
			if err != nil {
				return err
			}
			return printRanges(cmd.Context(), cmd.OutOrStdout(), c)
		},
	})
	return cmd
}

func newPodCIDRAdd(findCluster clusterFinder) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "add CIDR...",
		Short: "Add pod ranges to the running cluster, to make room for more nodes",
		Long: `Add pod ranges to the running cluster. New nodes get their addresses from an added range
once the earlier ranges of its IP family are full. Nothing is restarted.

Run this on a server. Every node first checks that its host has no route into the range.
A range cannot be removed again.`,
		Example: `  proa pod-cidr add 10.48.0.0/12
  proa pod-cidr add 10.48.0.0/12 fd00:10:48::/52    # dual-stack`,
		Annotations: declare(changes, needsOwner),
		Args:        cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			wanted, err := settings.ParseCIDRs(strings.Join(args, ","))
			if err != nil {
				return err
			}
			c, err := openRanges(cmd.Context(), findCluster)
			if err != nil {
				return err
			}
			if err := c.Add(cmd.Context(), wanted, force); err != nil {
				return err
			}
			return printRanges(cmd.Context(), cmd.OutOrStdout(), c)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "do not ask the nodes, for example because one is down")
	return cmd
}

func openRanges(ctx context.Context, findCluster clusterFinder) (podcidrs.Client, error) {
	l, err := findCluster()
	if err != nil {
		return podcidrs.Client{}, err
	}
	return podcidrs.Open(ctx, l)
}

func printRanges(ctx context.Context, w io.Writer, c podcidrs.Client) error {
	ranges, err := c.List(ctx)
	if err != nil {
		return err
	}
	t := tabwriter.NewWriter(w, 0, 8, 3, ' ', 0)
	fmt.Fprintln(t, "RANGE\tNODES\tCAPACITY")
	for _, r := range ranges {
		printRow(t, r.CIDR.String(), strconv.Itoa(r.Nodes), strconv.Itoa(r.Capacity))
	}
	return t.Flush()
}
