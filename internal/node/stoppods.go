package node

import (
	"context"
	"sync"

	"github.com/proa-project/proa/internal/kube/pods"
	"github.com/proa-project/proa/internal/node/shutdown"
)

// StopPods calls StopContainers for all pods before the host shuts down. Pods stop in order of increasing priority.
// Each element of steps caps the grace period for a range of priorities; the default is shutdown.DefaultSteps.
func (a *Agent) StopPods(ctx context.Context, steps []shutdown.Step) {
	if len(steps) == 0 {
		steps = shutdown.DefaultSteps()
	}
	a.cfg.Log.Info("The host is shutting down, terminating pods", "within", shutdown.Total(steps))
	for _, group := range shutdown.Plan(a.Pods(), steps) {
		var wg sync.WaitGroup
		for _, pod := range group.Pods {
			wg.Go(func() {
				if err := a.StopContainers(ctx, pod, group.GraceOf(pod)); err != nil {
					a.cfg.Log.Warn("Failed to stop pod gracefully", pods.LogAttr(pod), "err", err)
				}
			})
		}
		wg.Wait()
	}
}
