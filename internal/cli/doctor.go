package cli

import (
	"context"
	"fmt"
	"os"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/placement"
	"github.com/proa-project/proa/internal/cluster/server/binaries"
	"github.com/proa-project/proa/internal/cluster/state/datadir"
	"github.com/proa-project/proa/internal/diagnose/doctor"
	"github.com/proa-project/proa/internal/sys/process"
)

func (h onHost) Doctor(ctx context.Context, opts command.DoctorOptions, _ []string) error {
	l, err := h.find()
	if err != nil {
		return err
	}
	if os.Geteuid() != 0 && !datadir.NeedsRoot(l) {
		if failed := doctor.Print(h.out, doctor.RootlessChecks(0)); failed > 0 {
			return process.ErrReported
		}
		return errorOf(h.enter(ctx, l, placement.UseFiles))
	}
	c := doctor.ConfigFor(ctx, l)
	c.APIPort, c.Binaries = opts.APIPort, binaries.Check
	if failed := doctor.Print(h.out, append(doctor.Checks(c), doctor.CRIUChecks()...)); failed == 0 {
		return nil
	}
	if os.Geteuid() != 0 {
		fmt.Fprintf(h.out, "\nThe cluster in %s is root's. For your own clusters, rootless mode needs:\n", l.Data)
		doctor.Print(h.out, doctor.RootlessChecks(0))
	}
	return process.ErrReported
}
