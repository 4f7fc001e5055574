package app

import (
	"context"
	"sync"
	"time"

	"github.com/proa-project/proa/internal/node/shutdown"
	"github.com/proa-project/proa/internal/sys/systemd"
)

// keeperPatience bounds the wait for the keeper to end what is left.
const keeperPatience = 10 * time.Second

// stopPods ends the node's containers if proa ends because the machine does: the least
// important pods first, each with its grace period, as far as the shutdown's time allows.
// Without it systemd would wait 90 s for the processes of the pods. The pods stay in the
// API as they are and run again after the boot. All components have returned.
func (s *server) stopPods(ctx context.Context) {
	if !systemd.Stopping(ctx) {
		return
	}
	s.mu.Lock()
	agent := s.agent
	s.mu.Unlock()
	if agent != nil {
		steps := s.settings.Shutdown
		if len(steps) == 0 {
			steps, _ = shutdown.Steps(shutdownGrace, shutdownCriticalGrace) // both are whole seconds
		}
		s.log.Info("The machine is shutting down: ending the pods", "within", shutdown.Total(steps))
		for _, group := range shutdown.Plan(agent.Pods(), steps) {
			var wg sync.WaitGroup
			for _, pod := range group.Pods {
				wg.Go(func() {
					if err := agent.StopContainers(ctx, pod, group.GraceOf(pod)); err != nil {
						s.log.Warn("Pod not stopped in order", "namespace", pod.Namespace, "name", pod.Name, "err", err)
					}
				})
			}
			wg.Wait()
		}
	}
	if s.keeper == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, keeperPatience)
	defer cancel()
	if err := s.keeper.Shutdown(ctx, true); err != nil {
		s.log.Warn("The keeper does not end in order", "err", err)
	}
}
