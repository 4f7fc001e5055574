package lifecycle

import (
	"context"
	"fmt"

	"github.com/proa-project/proa/internal/cluster/server/cleanup"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/template"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/sys/notice"
)

// separateCopy moves a copy that has its template's ranges to others. It stops the pods, which cannot change their
// addresses. It must be called on the host before a server starts.
func separateCopy(ctx context.Context, progress notice.Func, c config.Config) error {
	if config.PeekCluster(c.Layout).Template == "" {
		return nil
	}
	// An interrupted restore may bring back those ranges. The server would find out in its namespaces, where it cannot move.
	if err := template.Resume(ctx, c.Layout); err != nil || !config.PeekCluster(c.Layout).SharesRanges() {
		return err
	}

	progress.Infof("This copy has its template's addresses, and gets its own now; its pods restart")
	err := cleanup.StopPods(ctx, c.Layout, control.PodWait{})
	if err == nil {
		err = cleanup.Run(ctx, c.Layout, false)
	}
	if err == nil {
		err = template.Separate(ctx, progress, c)
	}
	if err != nil {
		return fmt.Errorf("move the copy out of its template's address ranges: %w", err)
	}
	return nil
}
