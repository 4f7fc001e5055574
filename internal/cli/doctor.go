package cli

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cluster/placement"
	"github.com/proa-project/proa/internal/cluster/server/binaries"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/diagnose/doctor"
	"github.com/proa-project/proa/internal/sys/process"
)

func (h onHost) doctor(cmd *cobra.Command, _ []string) error {
	l, err := h.find()
	if err != nil {
		return err
	}
	if os.Geteuid() != 0 && !datadir.NeedsRoot(l) {
		if failed := doctor.Print(cmd.OutOrStdout(), doctor.RootlessChecks(0)); failed > 0 {
			return process.ErrReported
		}
		return errorOf(h.enter(cmd, l, placement.UseFiles))
	}
	c := doctor.ConfigFor(cmd.Context(), l)
	c.APIPort, c.Binaries = h.APIPort, binaries.Check
	if failed := doctor.Print(cmd.OutOrStdout(), doctor.Checks(c)); failed == 0 {
		return nil
	}
	if os.Geteuid() != 0 {
		fmt.Fprintf(cmd.OutOrStdout(), "\nThe cluster in %s is root's. For your own clusters, rootless mode needs:\n", l.Data)
		doctor.Print(cmd.OutOrStdout(), doctor.RootlessChecks(0))
	}
	return process.ErrReported
}
