package app

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/proa-project/proa/internal/cluster/isolation/container"
	"github.com/proa-project/proa/internal/cluster/server/standby"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/cluster/state/host"
	"github.com/proa-project/proa/internal/node/podstop"
	"github.com/proa-project/proa/internal/node/shutdown"
	"github.com/proa-project/proa/internal/runtime/builtin"
	"github.com/proa-project/proa/internal/sys/systemd"
)

// podStop stops the pods of this node and its local nodes, once, for a command or a host shutdown. All components but
// the node agent keep running meanwhile.
type podStop struct {
	s        *system
	lifetime context.Context // of the components
	exit     func()          // ends lifetime

	once      sync.Once
	done      chan struct{}
	pending   control.PendingPods
	hurried   context.Context
	hurry     func()
	begun     atomic.Bool
	abandoned atomic.Bool // the command that asked for the stop is gone
	// hostStops reports whether the host, or the container that proa runs in, shuts down. It is for the process's exit.
	hostStops func() bool

	// held keeps the requests to the local nodes open until their processes have exited.
	held    context.Context
	release func()
}

func (s *system) newPodStop(lifetime context.Context, exit func()) *podStop {
	p := &podStop{s: s, lifetime: lifetime, exit: exit, done: make(chan struct{})}
	p.hurried, p.hurry = context.WithCancel(context.Background())
	p.held, p.release = context.WithCancel(context.Background())
	p.hostStops = sync.OnceValue(func() bool { return isHostStopping(context.WithoutCancel(lifetime)) })
	return p
}

func isHostStopping(ctx context.Context) bool { return container.Stopping() || systemd.Stopping(ctx) }

// exitAfter ends the components after a signal. Pods keep running, unless the host shuts down.
func (p *podStop) exitAfter(signalled context.Context) {
	select {
	case <-p.lifetime.Done():
	case <-signalled.Done():
		if p.hostStops() {
			<-p.begin()
		}
		p.exit()
	}
}

// finish must be called after the components have returned. If no command will do so, it ends the keepers, so that systemd
// does not wait 90 s for it, and the next start does not take the containers' exits for results of their work.
func (p *podStop) finish() {
	p.release()
	if !p.hostStops() {
		p.once.Do(func() { close(p.done) })
	}
	<-p.begin()
	if !p.hostStops() && !p.abandoned.Load() {
		return
	}

	for _, l := range append(host.LocalNodes(p.s.layout), p.s.layout) {
		// A node that was starting or has not responded still has running pods, which the next command stops gracefully.
		kill := p.hostStops() && l.Data == p.s.layout.Data
		if err := builtin.Shutdown(context.WithoutCancel(p.lifetime), l, kill); err != nil {
			p.s.log.Warn("Failed to stop the keeper gracefully", "dataDir", l.Data, "err", err)
		}
		if err := standby.Stop(l); err != nil {
			p.s.log.Warn("Failed to stop the DNS standby", "dataDir", l.Data, "err", err)
		}
	}
}

// request implements control.BeginPodStop.
func (p *podStop) request(client context.Context, node string, hurry bool) (*control.PendingPods, <-chan struct{}) {
	if node != "" {
		return p.forward(client, node, hurry)
	}
	if hurry {
		p.hurry()
	}
	context.AfterFunc(client, func() {
		<-p.done
		if p.lifetime.Err() == nil {
			p.abandoned.Store(true)
			p.exit()
		}
	})
	return &p.pending, p.begin()
}

// forward passes a request on to a local node. Its supervisor reports an unknown name, and handles a node that is down.
func (p *podStop) forward(client context.Context, node string, hurry bool) (*control.PendingPods, <-chan struct{}) {
	wait := control.PodWait{Pending: new(control.PendingPods)}
	if hurry {
		now := make(chan struct{})
		close(now)
		wait.Hurry = now
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if l, err := host.LocalNode(p.s.layout, node); err == nil {
			_ = control.Dial(l.Control()).StopPods(client, "", wait)
		}
	}()
	return wait.Pending, done
}

func (p *podStop) begin() (done <-chan struct{}) {
	p.once.Do(func() {
		p.begun.Store(true)
		p.s.progress.SetStopping()
		go func() {
			defer close(p.done)
			p.run()
		}()
	})
	return p.done
}

func (p *podStop) run() {
	var nodes sync.WaitGroup
	defer nodes.Wait()
	for _, l := range host.LocalNodes(p.s.layout) {
		// A node that does not respond is left to cleanup.StopPods, or sees the host's shutdown itself.
		wait := control.PodWait{Hurry: p.hurried.Done(), Pending: &p.pending}
		nodes.Go(func() { _ = control.Dial(l.Control()).StopPods(p.held, "", wait) })
	}
	k := p.s.node.kubelet.get()
	if k == nil {
		return
	}

	ctx := p.lifetime
	options := podstop.Options{
		Hurry: p.hurried.Done(), Waiting: func(pods []string) { p.pending.Set(p, pods) },
		Unfinished: func(what string) { p.pending.GiveUp(what) },
	}
	if uninterrupted := context.WithoutCancel(ctx); isHostStopping(uninterrupted) {
		// The host does not wait for long, and no command takes over if a component fails.
		ctx = uninterrupted
		if options.Steps = p.s.node.settings.Shutdown; len(options.Steps) == 0 {
			options.Steps = shutdown.DefaultSteps()
		}
		p.s.log.Info("The host is shutting down, terminating pods", "within", shutdown.Total(options.Steps))
	}
	p.s.withdraw(p.hurried)
	k.Backups.Stop(p.hurried)
	if err := k.Agent.StopPods(ctx, options); err == nil {
		p.s.dnsSockets().Retire()
	} else if ctx.Err() == nil {
		p.s.log.Warn("Failed to stop the pods gracefully", "err", err)
	}
	if w := p.s.node.withdrawal.get(); w != nil {
		w.Finish(ctx)
	}
}
