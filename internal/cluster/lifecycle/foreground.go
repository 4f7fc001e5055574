package lifecycle

import (
	"context"
	"log/slog"

	"github.com/proa-project/proa/internal/cluster/startup"
	"github.com/proa-project/proa/internal/cluster/userconfig"
	"github.com/proa-project/proa/internal/config"
)

// Foreground runs a server and reports the progress of its start to its parent.
func Foreground(ctx context.Context, c *config.Config, run RunFunc) error {
	report := startup.Reporter(c.Layout)
	if config.APIPortOf(*c) == 0 {
		report("started") // a boot does not wait for a remote control plane
	}
	c.Progress = func(stage string) { report("stage: " + stage) }
	c.Renewed = func(ctx context.Context) error { return userconfig.Renew(ctx, c.Layout) }
	c.Ready = func() {
		if err := userconfig.Share(ctx, *c); err != nil {
			slog.Error("The cluster is in no kubeconfig file of --kubeconfig", "err", err)
		}
		report("ready")
	}
	if err := run(ctx, *c); err != nil {
		report(startup.ErrorLine(err))
		return err
	}
	return nil
}

// RunFunc runs a server in this process until ctx is cancelled.
type RunFunc func(ctx context.Context, c config.Config) error
