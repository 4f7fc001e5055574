package app

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/node/shutdown"
)

const (
	// Grace periods of a requested shutdown if the settings have none.
	shutdownGrace, shutdownCriticalGrace = 30 * time.Second, 10 * time.Second
	// statusFlushTimeout limits the wait for the API server to receive a pod's last status.
	statusFlushTimeout = 5 * time.Second
)

func (p *nodeAgent) makeShutdown() error {
	m, err := shutdown.New(shutdown.Config{
		Steps: p.settings.Shutdown,
		Pods:  func() []*v1.Pod { return p.agent.Pods() },
		Evict: func(pod *v1.Pod, grace time.Duration) {
			p.agent.Evict(pod.UID, shutdown.Reason, shutdown.Message, grace)
		},
		SetProblem: func(err error) { p.registrar.SetProblem("shutdown", err) },
		AwaitStatus: func(ctx context.Context, uid types.UID) {
			ctx, cancel := context.WithTimeout(ctx, statusFlushTimeout)
			defer cancel()
			if err := p.agent.FlushStatus(ctx, uid); err != nil {
				p.log.Warn("Last status of a pod not sent in time", "podUID", uid, "err", err)
			}
		},
		Clock: p.kube.clock, Log: p.log,
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.shutdown = m
	return err
}

// watchShutdown delays the machine's shutdown until the pods have ended, if the settings say so.
func (p *nodeAgent) watchShutdown(ctx context.Context, components *errgroup.Group) {
	needs := shutdown.Total(p.settings.Shutdown)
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

// shutdownNode ends the node's pods at a user's request.
func (s *server) shutdownNode(ctx context.Context, asked control.Shutdown) error {
	s.mu.Lock()
	m := s.shutdown
	s.mu.Unlock()
	if m == nil {
		return errors.New("the node is still starting")
	}
	if asked.Grace == 0 && shutdown.Total(s.settings.Shutdown) == 0 {
		asked = control.Shutdown{Grace: shutdownGrace, CriticalGrace: shutdownCriticalGrace}
	}
	steps, errs := shutdown.Steps(asked.Grace, asked.CriticalGrace)
	if len(errs) > 0 {
		return errs.ToAggregate()
	}
	return m.Shutdown(ctx, steps...)
}
