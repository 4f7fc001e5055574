package app

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/cluster/control"
	"github.com/proa-project/proa/internal/cluster/datadir"
	"github.com/proa-project/proa/internal/cluster/safemode"
	"github.com/proa-project/proa/internal/controlplane/controllers"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/sys/memory"
	"github.com/proa-project/proa/internal/sys/printable"
)

// openSafeMode checks whether the previous run crashed, and starts enforcing this run's memory limit.
func (s *system) openSafeMode() error {
	limit, err := memory.ProcessLimit()
	if err != nil {
		return err
	}
	if s.role.runsContainers() {
		memory.AdjustOOMScore()
	}
	s.safeMode = safemode.Open(safemode.Config{Dir: s.layout.Run, MemoryLimit: limit, Controller: controllers.NameOf, Log: s.log})
	return nil
}

// runPausable runs the parts of a component in the errgroup. While safe mode pauses the component, they wait.
func (s *system) runPausable(ctx context.Context, components *errgroup.Group, component string, parts ...func(context.Context) error) {
	for _, run := range parts {
		components.Go(func() error { return s.safeMode.Run(ctx, component, run) })
	}
}

// pausableInformers returns informers that deliver no events while the component is paused. It is for components that
// do their work in event handlers.
func (s *system) pausableInformers(ctx context.Context, component string, shared informer.Factory) informer.Factory {
	if !s.safeMode.State().Pauses(component) {
		return shared
	}
	return informer.Delayed{Factory: shared, Until: s.safeMode.Resumed(), Cancel: ctx.Done()}
}

// electionHeadStart is the time in which another server takes over a Lease, with a wide margin.
const electionHeadStart = 15 * time.Second

// awaitCandidacy blocks until this server may compete for the Lease, or ctx is cancelled. A server that has paused all
// of the Lease's work does not compete. A server with one paused controller gives the other servers a head start, since
// the cause may be local; if they crash too, it runs the remaining controllers.
func (s *system) awaitCandidacy(ctx context.Context, lease string) {
	var headStart <-chan time.Time // nil: wait for the end of safe mode
	switch state := s.safeMode.State(); {
	case lease == schedulerName && state.Pauses(safemode.Scheduler):
	case lease == controllerManagerName && state.Pauses(safemode.Controllers):
	case lease == controllerManagerName && state.PausesAController() && s.hasOtherServers():
		headStart = time.After(electionHeadStart)
	default:
		return
	}
	select {
	case <-ctx.Done():
	case <-s.safeMode.Resumed():
	case <-headStart:
	}
}

func (s *system) hasOtherServers() bool {
	alive, _ := s.controlPlane.servers.get().Servers()
	return len(alive) > 1
}

// statusWithSafeMode adds safe mode to the status, ahead of any other problem.
func (s *system) statusWithSafeMode() control.Status {
	status, state := s.status(), s.safeMode.State()
	if state.Paused == "" {
		return status
	}
	cause := state.Cause()
	status.SafeMode = &control.SafeMode{
		Paused: state.Paused, Component: cause.Component, Object: cause.Object, Reason: string(cause.Reason),
		Crashes: len(state.Crashes), CrashedAt: cause.At, Resume: "proa resume" + datadir.Flag(s.layout.Data),
	}
	if status.Problem != "" {
		status.Problem = "; also, " + status.Problem
	}
	status.Problem = describeSafeMode(*status.SafeMode, s.layout.ServerLog()) + status.Problem
	return status
}

func describeSafeMode(m control.SafeMode, log string) string {
	paused := cmp.Or(map[string]string{safemode.Everything: "everything but the API", safemode.Controllers: "every controller"}[m.Paused], m.Paused)
	where, remedy := "", "Look for the cause in "+log
	if m.Component != "" {
		where = " in " + m.Component
	}
	if m.Object != "" {
		where += " while handling " + printable.Line(fmt.Sprintf("%.320s", m.Object))
		remedy = "Delete or fix that object"
		if m.Component == safemode.NodeAgent {
			remedy += " (a pod needs kubectl delete --force)"
		}
	}
	return fmt.Sprintf("it is in safe mode after %d crashes (%s%s): %s is paused, and running pods are not touched. %s, then run `%s`",
		m.Crashes, m.Reason, where, paused, remedy, m.Resume)
}
