package safemode

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/kube/informer"
)

// Go runs the parts of a component in the errgroup. While safe mode pauses the component, they wait.
func (g *Guard) Go(ctx context.Context, components *errgroup.Group, component string, parts ...func(context.Context) error) {
	for _, run := range parts {
		components.Go(func() error { return g.Run(ctx, component, run) })
	}
}

// Informers returns informers that deliver no events while the component is paused. It is for components that
// do their work in event handlers.
func (g *Guard) Informers(ctx context.Context, component string, shared informer.Factory) informer.Factory {
	if !g.State().Pauses(component) {
		return shared
	}
	return informer.Delayed{Factory: shared, Until: g.Resumed(), Cancel: ctx.Done()}
}
