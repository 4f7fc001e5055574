package safemode

import (
	"context"
	"time"
)

// electionHeadStart is a generous upper bound on the time that another server needs to acquire a Lease.
const electionHeadStart = 15 * time.Second

// AwaitCandidacy blocks until this server may compete for the Lease of the given component (Scheduler or Controllers),
// or until ctx is cancelled. A server that has paused the whole component does not compete. A server with one paused
// controller gives the other servers a head start, since the cause may be local; if they crash too, it runs the
// remaining controllers.
func (g *Guard) AwaitCandidacy(ctx context.Context, work string, hasOtherServers bool) {
	var headStart <-chan time.Time // nil: wait for the end of safe mode
	switch state := g.State(); {
	case state.Pauses(work):
	case work == Controllers && state.PausesAController() && hasOtherServers:
		headStart = time.After(electionHeadStart)
	default:
		return
	}
	select {
	case <-ctx.Done():
	case <-g.resumed:
	case <-headStart:
	}
}
