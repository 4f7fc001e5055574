package fake

import (
	"context"
	"io"
	"strings"
	"sync"
	"syscall"

	"github.com/proa-project/proa/internal/runtime/keeper"
)

// process is a running Program.
type process struct {
	pid     int
	cancel  context.CancelFunc
	signals chan syscall.Signal
	done    chan struct{}

	mu      sync.Mutex
	killer  syscall.Signal // the signal that killed the process, 0 = none
	trapped bool           // the program handles its signals
	exit    keeper.ExitStatus
}

// trapping is the context value that gives Trap access to the calling process.
type trapping struct{ *process }

type trapKey struct{}

// Trap declares that the calling Program handles signals itself. Afterwards, only SIGKILL terminates it.
func Trap(ctx context.Context) {
	if c, ok := ctx.Value(trapKey{}).(trapping); ok {
		c.mu.Lock()
		c.trapped = true
		c.mu.Unlock()
	}
}

func startProcess(pid int, program Program, p Process) *process {
	ctx, cancel := context.WithCancel(context.Background())
	proc := &process{pid: pid, cancel: cancel, signals: make(chan syscall.Signal, 16), done: make(chan struct{})}
	p.Signals = proc.signals
	go func() {
		defer close(proc.done)
		defer cancel()
		code := program(context.WithValue(ctx, trapKey{}, trapping{proc}), p)
		proc.mu.Lock()
		defer proc.mu.Unlock()
		proc.exit = keeper.ExitStatus{Code: code & 0xff}
		if proc.killer != 0 {
			proc.exit = keeper.ExitStatus{Code: 128 + int(proc.killer), Signal: int(proc.killer)}
		}
	}()
	return proc
}

func (p *process) kill(sig syscall.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case p.signals <- sig:
	default: // a signal that is pending is not queued again, as in the kernel
	}
	fatal := sig == syscall.SIGKILL || !p.trapped && sig != 0 &&
		sig != syscall.SIGWINCH && sig != syscall.SIGCHLD && sig != syscall.SIGCONT
	if fatal && p.killer == 0 {
		p.killer = sig
		p.cancel()
	}
}

func defaultPrograms() map[string]Program {
	return map[string]Program{
		"true":  func(context.Context, Process) int { return 0 },
		"false": func(context.Context, Process) int { return 1 },
		"sleep": func(ctx context.Context, _ Process) int { <-ctx.Done(); return 0 },
		"cat": func(ctx context.Context, p Process) int {
			// The copy may block in a read forever; the process exits regardless.
			ended := make(chan struct{})
			go func() {
				defer close(ended)
				_, _ = io.Copy(p.Stdout, p.Stdin)
			}()
			select {
			case <-ended:
			case <-ctx.Done():
			}
			return 0
		},
		"echo": func(_ context.Context, p Process) int {
			_, _ = io.WriteString(p.Stdout, strings.Join(p.Args[1:], " ")+"\n")
			return 0
		},
	}
}
