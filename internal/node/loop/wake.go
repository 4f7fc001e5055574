package loop

import (
	"context"

	"github.com/proa-project/proa/internal/node/podlife"
)

// wakeOnChange ends the backoff of a failed action when an API object that it has read changes.
func (w *worker) wakeOnChange(ctx context.Context, e finishedAction) {
	a := e.outcome.Action
	if !mayDependOnObjects(e.outcome) {
		return
	}
	// The next attempt cancels the wait. The timeout covers an action that is not attempted again.
	policy := w.loop.cfg.Policy
	ctx, cancel := context.WithTimeout(ctx, max(policy.RetryMax, policy.ImageMax))
	w.waiting[a.ID] = cancel
	w.loop.wg.Go(func() {
		defer cancel()
		switch {
		case !e.reads.AwaitChange(ctx):
		case a.Kind == podlife.PullImage:
			w.queue.put(func(u *updates) { u.addedImages = append(u.addedImages, a.Image) })
		default:
			w.queue.put(func(u *updates) { u.retryNow = true })
		}
	})
}

func (w *worker) stopWaiting(actionID string) {
	if cancel := w.waiting[actionID]; cancel != nil {
		cancel()
		delete(w.waiting, actionID)
	}
}

// mayDependOnObjects reports whether an action has failed, other than with a container that was created. Such a container
// is subject to CrashLoopBackOff.
func mayDependOnObjects(o podlife.Outcome) bool {
	return o.Failed && o.Reason != podlife.Cancelled && o.ContainerID == ""
}
