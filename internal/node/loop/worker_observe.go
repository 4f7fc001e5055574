package loop

import (
	"context"
	"time"

	"github.com/proa-project/proa/internal/kube/contain"
	"github.com/proa-project/proa/internal/node/observe"
)

// applySnapshot stores a runtime snapshot in the worker's state, unless a newer one was already applied.
func (w *worker) applySnapshot(s *observe.Snapshot) {
	if s == nil || s.Seq <= w.seq {
		return
	}
	w.seq = s.Seq
	w.observed.Known = true
	w.recordExits(w.observed.Instances, s.Instances)
	w.observed.Sandboxes, w.observed.Instances = s.Sandboxes, s.Instances
}

// observe queries the runtime in the background, one query at a time.
func (w *worker) observe(ctx context.Context) {
	if w.query != queryIdle {
		w.query = queryOutdated
		return
	}
	w.query = queryRunning
	w.loop.wg.Go(func() {
		s, err := w.queryRuntime(ctx)
		w.queue.put(func(u *updates) {
			if err != nil {
				u.observeErr = err
				return
			}
			if u.snapshot == nil || u.snapshot.Seq < s.Seq {
				u.snapshot = &s
			}
		})
	})
}

// queryRuntime returns the pod's state in the runtime. It is safe for concurrent use.
func (w *worker) queryRuntime(ctx context.Context) (s observe.Snapshot, err error) {
	err = contain.Run(component, w.name.String(), func() (err error) {
		s, err = w.loop.cfg.Observer.Pod(ctx, w.uid)
		return err
	})
	return s, err
}

// observeLater retries a failed query after a second.
func (w *worker) observeLater(ctx context.Context) {
	w.loop.wg.Go(func() {
		select {
		case <-ctx.Done():
		case <-w.loop.cfg.Clock.After(time.Second):
			w.queue.put(func(u *updates) { u.observe = true })
		}
	})
}
