package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/diagnose/doctor"
)

func newDoctor(findCluster clusterFinder, programs func() error) *cobra.Command {
	var port int
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check that this machine can run a node",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := findCluster()
			if err != nil {
				return err
			}
			c := doctorConfig(cmd.Context(), l)
			c.APIPort, c.Programs = port, programs
			if failed := doctor.Print(cmd.OutOrStdout(), doctor.Checks(c)); failed > 0 {
				return errSilent
			}
			return nil
		},
	}
	cmd.Flags().IntVar(&port, "api-port", 0, "also check that this port is free")
	return cmd
}

// doctorConfig returns the configuration of the checks for a cluster. If its node runs, it
// checks the network of pods, too.
func doctorConfig(ctx context.Context, l layout.Layout) doctor.Config {
	c := doctor.Config{DataDir: l.Data, Exists: l.HoldsCluster()}
	server := control.Dial(l.Control())
	if status, err := server.Status(ctx); err == nil && status.Ready {
		c.PodNetwork = func() error { return server.CheckPodNetwork(ctx) }
	}
	return c
}
