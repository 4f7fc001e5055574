package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/sys/advice"
)

func newNode(findCluster clusterFinder) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node",
		Short: "Manage the nodes on this host",
		Example: `  proa node add
  proa node stop worker-1`,
	}
	cmd.AddCommand(newNodeAdd(findCluster), newNodeList(findCluster), newNodeStop(findCluster), newNodeStart(findCluster), newNodeRemove(findCluster), newNodeShutdown(findCluster))
	return cmd
}

func newNodeShutdown(findCluster clusterFinder) *cobra.Command {
	var s control.Shutdown
	cmd := &cobra.Command{
		Use:   "shutdown",
		Short: "Terminate the node's pods gracefully before a host shutdown",
		Long: `Terminate the node's pods gracefully, lowest priority first. Each pod gets its grace
period as far as the total time allows. The node stays NotReady and admits no pods
until proa is restarted.

If the host has systemd-logind and the node's configuration sets
shutdownGracePeriod, this happens automatically when the host shuts down.`,
		Example:     "  proa node shutdown --grace 60s --critical-grace 10s",
		Annotations: declare(changes, needsOwner),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if s.CriticalGrace > 0 && s.Grace == 0 {
				return errors.New("--critical-grace requires --grace")
			}
			l, err := findCluster()
			if err != nil {
				return err
			}
			err = withNotice(cmd.ErrOrStderr(), "Terminating the node's pods", func() error {
				return control.Dial(l.Control()).ShutDown(cmd.Context(), s)
			})
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), datadir.Reader(l.Data).Sprintf("the node's pods have terminated; %s stops the rest", advice.Run("down")))
			return nil
		},
	}
	cmd.Flags().DurationVar(&s.Grace, "grace", 0, "total time for the shutdown (default: the node's shutdownGracePeriod, or 30s)")
	cmd.Flags().DurationVar(&s.CriticalGrace, "critical-grace", 0, "part of --grace that is reserved for critical pods, which are terminated last")
	return cmd
}
