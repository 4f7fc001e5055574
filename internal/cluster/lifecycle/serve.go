package lifecycle

import (
	"context"

	"github.com/proa-project/proa/internal/cluster/placement"
	"github.com/proa-project/proa/internal/cluster/template"
	"github.com/proa-project/proa/internal/config"
)

// Serve prepares this process to carry out a plan: it begins the cluster's lifetime, copies its origin, enters its
// placement, and opens the API server's port. Entering may hand cmd over to a new process image, which calls Serve
// again. The returned context ends with the cluster's lifetime.
func Serve(ctx context.Context, c config.Config, cmd placement.Command) (context.Context, *Foreground, error) {
	ctx, end, err := beginServing(ctx, cmd.Progress, &c)
	if err != nil {
		return nil, nil, err
	}
	cmd.Handover.Plan = c.Plan

	// Enter before NewForeground, which takes the variables for progress reports out of the environment.
	provider := placement.For(c.Plan)
	if err = template.Create(ctx, cmd.Progress, c); err == nil {
		err = separateCopy(ctx, cmd.Progress, c)
	}
	if err == nil {
		_, err = provider.Enter(ctx, c, cmd)
	}

	f := NewForeground(ctx, c)
	f.cmd = cmd
	f.endLifetime = end
	if err == nil {
		f.port, err = provider.Listen(ctx, c, f.Hooks.Sockets)
	}
	if err != nil {
		return nil, nil, f.Finish(ctx, err)
	}
	if f.port.Listener != nil {
		f.Config.APIPort = f.port.Number
		f.Hooks.Listener = f.port.Listener
	}
	return ctx, f, nil
}
