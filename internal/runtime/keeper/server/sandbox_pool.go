package server

import (
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/process"
	"github.com/proa-project/proa/internal/runtime/keeper/sandbox"
)

// refillAfter is the delay between the last sandbox or container start and a pool refill, so that refills do not slow
// down starts.
const refillAfter = 100 * time.Millisecond

// spareSandbox is a pre-started pause process, with its namespaces, that is not assigned to a pod yet. The pause
// process exits if this server is killed.
type spareSandbox struct {
	*sandbox.Pause
	proc *process.Process
}

// sandboxPool keeps a few spare sandboxes with the default namespaces ready, because creating namespaces is a
// significant part of pod start time.
type sandboxPool struct {
	s *Server

	mu     sync.Mutex
	spares []*spareSandbox
	timer  *time.Timer
	closed bool

	refilling sync.Mutex // held while spares are created
}

func newSandboxPool(s *Server) *sandboxPool { return &sandboxPool{s: s} }

// get takes a sandbox with the given namespaces from the pool, or creates one if none is available. A pooled sandbox
// suits any user, because user applies only to shared PID namespaces, and such sandboxes are never pooled.
func (p *sandboxPool) get(ns sandbox.Namespaces, user *keeper.User) (*spareSandbox, error) {
	if ns.AreDefault() {
		p.mu.Lock()
		if n := len(p.spares); n > 0 {
			spare := p.spares[n-1]
			p.spares = p.spares[:n-1]
			p.mu.Unlock()
			return spare, nil
		}
		p.mu.Unlock()
	}
	return p.s.startPause(ns, user)
}

func (s *Server) startPause(ns sandbox.Namespaces, user *keeper.User) (*spareSandbox, error) {
	pause, err := s.pause.Start(ns, user)
	if err != nil {
		return nil, err
	}
	proc, err := process.Watch(pause.PID, 0)
	if err != nil {
		_ = pause.Close()
		return nil, fmt.Errorf("watch pause: %w", err)
	}
	return &spareSandbox{pause, proc}, nil
}

// kill terminates the pause process and reaps it.
func (spare *spareSandbox) kill() {
	_ = spare.Close()
	_ = spare.proc.Signal(syscall.SIGKILL)
	_, _ = spare.proc.Wait(process.ExitLog{})
}

// refillLater schedules a refill after refillAfter, postponing any refill that is already scheduled.
func (p *sandboxPool) refillLater() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.s.cfg.Pool <= 0 {
		return
	}
	if p.timer == nil {
		p.timer = time.AfterFunc(refillAfter, p.refill)
		return
	}
	p.timer.Reset(refillAfter)
}

func (p *sandboxPool) refill() {
	p.refilling.Lock()
	defer p.refilling.Unlock()
	for {
		p.mu.Lock()
		full := p.closed || len(p.spares) >= p.s.cfg.Pool
		p.mu.Unlock()
		if full {
			return
		}
		spare, err := p.s.startPause(sandbox.Namespaces{Net: true, IPC: true, UTS: true}, nil)
		if err != nil {
			p.s.cfg.Log.Warn("Failed to create a spare sandbox", "err", err)
			return
		}
		p.mu.Lock()
		added := !p.closed
		if added {
			p.spares = append(p.spares, spare)
		}
		p.mu.Unlock()
		if !added {
			spare.kill()
		}
		p.s.idle.activity()
	}
}

// close kills the spare sandboxes; no others are created afterwards.
func (p *sandboxPool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.refilling.Lock() // wait for a refill in progress to stop
	defer p.refilling.Unlock()
	p.mu.Lock()
	spares := p.spares
	p.spares = nil
	p.mu.Unlock()
	for _, spare := range spares {
		spare.kill()
	}
}
