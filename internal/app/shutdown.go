package app

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/safemode"
	"github.com/proa-project/proa/internal/node/shutdown"
	"github.com/proa-project/proa/internal/sys/systemd"
)

const (
	// Grace periods of a requested shutdown if the settings have none.
	shutdownGrace, shutdownCriticalGrace = 30 * time.Second, 10 * time.Second
	// statusFlushTimeout limits the wait for the API server to receive a pod's last status.
	statusFlushTimeout = 5 * time.Second
)

func (p *nodeAgent) makeShutdown() error {
	m, err := shutdown.New(shutdown.Config{
		Steps: p.node.settings.Shutdown,
		Pods:  func() []*v1.Pod { return p.agent.Pods() },
		Evict: func(pod *v1.Pod, grace time.Duration) {
			p.agent.Evict(pod.UID, shutdown.Reason, shutdown.Message, grace)
		},
		SetProblem: func(err error) { p.registrar.SetProblem("shutdown", err) },
		AwaitStatus: func(ctx context.Context, uid types.UID) {
			ctx, cancel := context.WithTimeout(ctx, statusFlushTimeout)
			defer cancel()
			if err := p.agent.FlushStatus(ctx, uid); err != nil {
				p.log.Warn("Timed out sending a pod's final status", "podUID", uid, "err", err)
			}
		},
		Clock: p.kube.clock, Log: p.log,
	})
	p.shutdown = m
	p.node.shutdown.set(m)
	return err
}

// watchShutdown delays host shutdown until the pods have terminated, if graceful node shutdown is configured.
func (p *nodeAgent) watchShutdown(ctx context.Context, components *errgroup.Group) {
	needs := shutdown.Total(p.node.settings.Shutdown)
	if needs == 0 {
		return
	}
	components.Go(func() error {
		return shutdown.Logind{
			MaxDuration: needs,
			Shutdown:    func(ctx context.Context) error { return p.shutdown.Shutdown(ctx) },
			Resume:      p.shutdown.Resume,
			Log:         p.log,
		}.Run(ctx)
	})
}

// shutdownNode terminates the node's pods at a user's request.
func (s *system) shutdownNode(ctx context.Context, asked control.Shutdown) error {
	m := s.node.shutdown.get()
	if m == nil {
		return errors.New("the node is still starting")
	}
	if s.safeMode.State().Pauses(safemode.NodeAgent) {
		return errors.New("safe mode has paused the node agent: see `proa status`")
	}
	if asked.Grace == 0 && shutdown.Total(s.node.settings.Shutdown) == 0 {
		asked = control.Shutdown{Grace: shutdownGrace, CriticalGrace: shutdownCriticalGrace}
	}
	steps, errs := shutdown.Steps(asked.Grace, asked.CriticalGrace)
	if len(errs) > 0 {
		return errs.ToAggregate()
	}
	return m.Shutdown(ctx, steps...)
}

// keeperShutdownTimeout bounds the wait for the keeper to stop the remaining containers.
const keeperShutdownTimeout = 10 * time.Second

// stopPods stops the node's containers if proa is exiting because the host is shutting down. Pods stop in order of
// increasing priority, each with its grace period, capped by the shutdown's time limit. Otherwise systemd would wait 90
// s for their processes. The Pod objects are unchanged, so the pods run again after the boot. All components must have
// returned.
func (s *system) stopPods(ctx context.Context) {
	if !systemd.Stopping(ctx) {
		return
	}
	agent := s.node.agent.get()
	if agent != nil {
		steps := s.node.settings.Shutdown
		if len(steps) == 0 {
			steps, _ = shutdown.Steps(shutdownGrace, shutdownCriticalGrace) // both are whole seconds
		}
		s.log.Info("The host is shutting down, terminating pods", "within", shutdown.Total(steps))
		for _, group := range shutdown.Plan(agent.Pods(), steps) {
			var wg sync.WaitGroup
			for _, pod := range group.Pods {
				wg.Go(func() {
					if err := agent.StopContainers(ctx, pod, group.GraceOf(pod)); err != nil {
						s.log.Warn("Failed to stop pod gracefully", "namespace", pod.Namespace, "name", pod.Name, "err", err)
					}
				})
			}
			wg.Wait()
		}
	}
	if s.containers.keeper.get() == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, keeperShutdownTimeout)
	defer cancel()
	if err := s.containers.keeper.get().Shutdown(ctx, true); err != nil {
		s.log.Warn("Failed to stop the keeper gracefully", "err", err)
	}
}
