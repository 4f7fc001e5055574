package lifecycle

import (
	"context"
	"io"

	"github.com/proa-project/proa/internal/cluster/template"
	"github.com/proa-project/proa/internal/config"
)

// Serve runs the server of a persistent cluster in the foreground.
func Serve(ctx context.Context, progress io.Writer, c config.Config, run config.RunFunc) error {
	// enterCopy may re-execute this process, so call it before Foreground unsets the environment variables that the new
	// process needs.
	err := enterCopy(ctx, progress, c)
	return Foreground(ctx, c, func(ctx context.Context, c config.Config, hooks config.Hooks) error {
		if err != nil {
			return err
		}
		return template.Serve(ctx, c, hooks, run)
	})
}

// enterCopy creates the cluster from its template if --from is set. If the cluster is a copy of a template, new or
// existing, enterCopy then re-executes this process in the cluster's namespaces.
func enterCopy(ctx context.Context, progress io.Writer, c config.Config, moreArgs ...string) error {
	if err := template.Create(ctx, progress, c); err != nil {
		return err
	}
	return template.Enter(ctx, c, moreArgs...)
}
