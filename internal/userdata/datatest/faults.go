package datatest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proa-project/proa/internal/userdata/disk"
)

// Fault is what happens at one step of a protocol.
type Fault struct {
	kind    string
	process string // the one that is killed, interrupted or suspended; "" for the one that takes the step
}

var (
	// Fail returns an error, and has no effect.
	Fail = Fault{kind: "fail"}
	// LoseResponse takes the step, and returns an error.
	LoseResponse = Fault{kind: "lose the response"}
	// Hang calls Trial.Meanwhile first. The step still has its effect then, even if its caller has given up.
	Hang = Fault{kind: "hang"}
)

// Kill ends a process before a step, which may be another's. Nothing that the process does later has an effect.
func Kill(process string) Fault { return Fault{"kill", process} }

// Interrupt only cancels the context of a process, as Ctrl-C does.
func Interrupt(process string) Fault { return Fault{"interrupt", process} }

// Suspend keeps a process from taking any step until Trial.Meanwhile has returned, as Ctrl-Z does. Its connections stay open.
func Suspend(process string) Fault { return Fault{"suspend", process} }

// ErrInjected is the error of a step that a Fault has hit.
var ErrInjected = errors.New("injected fault")

// Faults tries each fault at each step of a protocol.
type Faults struct {
	faults []Fault
	tried  map[string]bool
}

// NewFaults returns Faults that have tried no step.
func NewFaults(faults ...Fault) *Faults { return &Faults{faults, map[string]bool{}} }

// onlyReads matches the steps that change nothing. To lose their response is to fail, and a kill is like one at the next step.
var onlyReads = regexp.MustCompile(`: (GET|describe|list|stat|sync) `)

// Try calls run once to learn the steps, and then once for each step and fault. It skips the steps that an earlier call has
// tried, so that variants of a protocol cost little.
func (f *Faults) Try(t *testing.T, run func(*testing.T, *Trial)) {
	clean := NoFault() // it is no subtest, so that -run can select one
	if run(t, clean); t.Failed() {
		return
	}

	failures := 0
	for i, step := range clean.steps {
		if f.tried[step] {
			continue
		}
		f.tried[step] = true
		for _, fault := range f.faults {
			if fault != Fail && fault != Hang && onlyReads.MatchString(step) {
				continue
			}
			trial := newTrial(step, fault)
			trial.Number = i
			name := strings.Join(strings.Fields(fault.kind+" "+fault.process+" at "+step), " ")
			if !t.Run(strings.ReplaceAll(name, "/", "."), func(t *testing.T) { run(t, trial) }) {
				failures++
			}
		}
		if failures >= 5 {
			t.Fatal("not trying the other steps")
		}
	}
}

// Trial is one run of a protocol, with at most one fault.
type Trial struct {
	// Number is the position of the step with the fault, by which a test can vary what else happens.
	Number int
	// Meanwhile is what happens while a step hangs. The default sleeps for HangTime, and needs package synctest.
	Meanwhile func()

	step  string
	fault Fault

	mu        sync.Mutex
	isOver    bool
	steps     []string
	counts    map[string]int
	processes map[string]*Process
}

// HangTime exceeds the timeouts of requests and fences.
const HangTime = 40 * time.Second

func newTrial(step string, fault Fault) *Trial {
	return &Trial{
		step: step, fault: fault, counts: map[string]int{}, processes: map[string]*Process{},
		Meanwhile: func() { synctest.Sleep(HangTime) },
	}
}

// NoFault returns a trial whose steps all succeed.
func NoFault() *Trial { return newTrial("", Fault{}) }

// HasFault reports whether the protocol may fail.
func (t *Trial) HasFault() bool { return t.step != "" }

// End lets all further steps succeed, except those of killed processes.
func (t *Trial) End() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isOver = true
}

// randomPart matches the IDs and times in the name of a step.
var randomPart = regexp.MustCompile(`[A-Z2-7]{8,}|[0-9a-f-]{36,}|\d{4}-\d\d-\d\dT[\w-]+`)

// next counts a step, and returns its fault or the zero value.
func (t *Trial) next(p *Process, name string) Fault {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isOver {
		return Fault{}
	}
	name = p.name + ": " + randomPart.ReplaceAllString(name, "ID")
	t.counts[name]++
	name = fmt.Sprint(name, " #", t.counts[name])
	if t.steps = append(t.steps, name); name != t.step {
		return Fault{}
	}

	if victim := t.processes[cmp.Or(t.fault.process, p.name)]; t.fault.kind == "kill" || t.fault.kind == "interrupt" {
		victim.killed.Store(t.fault.kind == "kill")
		victim.Stop()
	}
	if t.fault.kind == "suspend" {
		resumed := make(chan struct{})
		t.processes[t.fault.process].resumed.Store(&resumed)
		go func() {
			defer close(resumed)
			t.Meanwhile()
		}()
	}
	return t.fault
}

// Process is a command or a node, from its start until it is killed.
type Process struct {
	Context context.Context
	Stop    context.CancelFunc

	name    string
	trial   *Trial
	killed  atomic.Bool
	resumed atomic.Pointer[chan struct{}] // is set once the process has been suspended
}

// Start starts a process, or its successor.
func (t *Trial) Start(ctx context.Context, name string) *Process {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := &Process{name: name, trial: t}
	p.Context, p.Stop = context.WithCancel(ctx)
	t.processes[name] = p
	return p
}

// Healthy returns a process without faults.
func Healthy(ctx context.Context) *Process {
	trial := NoFault()
	trial.End()
	return trial.Start(ctx, "")
}

// IsKilled reports whether a fault has ended the process.
func (p *Process) IsKilled() bool { return p.killed.Load() }

// Do takes a step that cannot be cancelled, like a system call.
func (p *Process) Do(step string, do func() error) error {
	_, err := Request(context.Background(), p, step, func() (struct{}, error) { return struct{}{}, do() })
	return err
}

// Request takes a step for which the process waits only until ctx ends.
func Request[T any](ctx context.Context, p *Process, step string, do func() (T, error)) (none T, _ error) {
	fault := p.trial.next(p, step)
	if resumed := p.resumed.Load(); resumed != nil {
		<-*resumed
	}
	switch {
	case p.IsKilled() || fault == Fail:
		return none, ErrInjected
	case ctx.Err() != nil:
		return none, ctx.Err()
	case fault == LoseResponse:
		_, _ = do()
		return none, ErrInjected
	case fault != Hang:
		return do()
	}

	var result T
	done := make(chan error, 1)
	go func() {
		p.trial.Meanwhile()
		var err error
		result, err = do()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// FS returns a filesystem whose operations are steps of the process. It does not wait for syncs, as no test cuts the power.
func (p *Process) FS() disk.FS {
	return disk.FS{Intercept: func(op, path string, do func() error) error {
		if op == "sync" {
			return p.Do(op, func() error { return nil })
		}
		return p.Do(op+" "+filepath.Base(path), do)
	}}
}
