package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/binaries"
	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/diagnose/doctor"
	"github.com/proa-project/proa/internal/sys/process"
)

func newDoctor(findCluster clusterFinder) *cobra.Command {
	var port int
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check whether this host can run a node",
		Long: `Check whether this host can run a node, and print a remedy for each problem. While
the cluster is running, also test the pod network. Exits with 1 if a check fails.`,
		Example: `  proa doctor
  proa doctor --api-port 6443`,
		Annotations: declare(reads, needsNothing),
		Args:        cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := findCluster()
			if err != nil {
				return err
			}
			if os.Geteuid() != 0 && !datadir.NeedsRoot(l) {
				return doctorRootless(cmd.Context(), cmd.OutOrStdout(), l)
			}
			c := doctor.ConfigFor(cmd.Context(), l)
			c.APIPort, c.Binaries = port, binaries.Check
			if failed := doctor.Print(cmd.OutOrStdout(), doctor.Checks(c)); failed > 0 {
				return process.ErrReported
			}
			return nil
		},
	}
	cmd.Flags().IntVar(&port, "api-port", 0, "also check that this port is free")
	return cmd
}
