package cli

import (
	"context"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/access/inventory"
	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/cluster/placement"
)

func (h onHost) Up(ctx context.Context, opts command.UpOptions, _ []string) (err error) {
	r, err := h.readRequest(opts.StartOptions)
	if err != nil {
		return err
	}

	takesTurn := !r.Ephemeral && !r.received
	if takesTurn { // an ephemeral cluster sweeps once it has identified its caller
		lifecycle.SweepEphemeral(ctx, h.notices())
	}
	if r.Layout, err = h.find(); err != nil {
		return err
	}
	if takesTurn {
		defer inventory.AwaitTurn(ctx, r.Layout)()
	}

	// Until the plan is accepted, nothing has changed.
	r, release, err := r.plan(h.selected.cmd)
	if err != nil {
		return err
	}
	defer release()

	// From here on, a failure deletes an ephemeral cluster.
	lifetimeNotes := h.notices()
	if h.invoked.Nested {
		lifetimeNotes = nil
	}
	ctx, end, err := lifecycle.Begin(ctx, lifetimeNotes, &r.Config)
	if err != nil {
		return err
	}
	defer func() { err = end(err) }()

	// Another process may take over, and then passes through here itself.
	if done, err := placement.For(r.Plan).Enter(ctx, r.withSavedPorts(), h.handOver(placement.Start, r)); done || err != nil {
		return err
	}

	if r, err = h.addSaved(ctx, r); err != nil {
		return err
	}
	return h.start(ctx, r, serverArguments("server", r.Config))
}
