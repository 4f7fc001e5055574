package floating

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/proa-project/proa/internal/sys/advice"
)

// Status is what a server knows about the floating IP.
type Status struct {
	// Holder is the name of the server that has the address, or "".
	Holder string
	// Own is this host's permanent address in the subnet, if it has one.
	Own netip.Addr
	// Problem is why this host cannot take the address.
	Problem error

	held, leaving bool
}

// Usable reports whether this host can hold the address, so that clients should be sent there.
func (s Status) Usable() bool { return s.Own.IsValid() && s.Problem == nil }

func (l *Loop) publish(problem error) {
	c, d := l.config, l.decider
	next := Status{Own: l.link.own.Addr(), Problem: problem, held: l.held, leaving: d.leaving}
	isHeldElsewhere := time.Since(d.heard) < silentSteps*tick
	switch {
	case problem != nil:
	case l.held:
		next.Holder = c.Node
	case d.foreign:
		next.Problem = advice.Errorf("the machine with the MAC address %s uses it, or did: once it is free, run %s",
			d.holder, advice.Run("restart"))
	case isHeldElsewhere && d.isOnStranger(time.Now()):
		next.Problem = fmt.Errorf("the machine with the MAC address %s uses it, and is not a server of this cluster", d.holder)
	case isHeldElsewhere:
		next.Holder = l.nameOf(d.holder)
	}

	l.mu.Lock()
	before := l.status
	l.status = next
	l.mu.Unlock()

	if next.Problem != nil && (before.Problem == nil || before.Problem.Error() != next.Problem.Error()) {
		c.Log.Warn("This server cannot take the floating IP", "address", c.Address, "err", next.Problem)
	}
	if c.Announce != nil && (before.Usable() != next.Usable() || !l.announced) {
		l.announced = c.Announce(next.Usable())
	}
}

// nameOf returns the name of the server with a MAC address, or else that address.
func (l *Loop) nameOf(host mac) string {
	for _, s := range l.servers {
		if kernel := l.decider.peers.kernels[s.Addrs[0]]; kernel != nil && kernel.mac == host {
			return s.Name
		}
	}
	return host.String()
}
