package liveness

import (
	"net/netip"
	"time"

	"github.com/proa-project/proa/internal/kube/delays"
	"github.com/proa-project/proa/internal/kube/standing"
)

const (
	// roundPeriod is the time between the probes of a closely watched peer, and how long the first one may take.
	roundPeriod = 200 * time.Millisecond

	// A peer is silent after cleanMisses probes, in 0.65 s. With 10 % loss each way, that happens by chance once in
	// 3×10¹¹ rounds.
	cleanMisses = 16
	cleanRetry  = 30 * time.Millisecond

	// Lost ARP packets interrupt a path for one or two whole seconds. One that has lost a probe within lossMemory
	// therefore gets lossyMisses probes, in 2.45 s.
	lossyMisses = 52
	lossyRetry  = 50 * time.Millisecond
	lossMemory  = 30 * time.Second

	// A peer's hold-down doubles each time it falls silent, unless it has been Good for fallMemory.
	firstHoldDown   = 10 * time.Second
	longestHoldDown = 160 * time.Second
	fallMemory      = 10 * time.Minute

	// doubtMisses is how many further probes confirm a silence that began while this node was cut off.
	doubtMisses = 5
)

// Peer is another node.
type Peer struct {
	Name string `json:"name"`
	// At is where the peer's kernel is probed. Its firewall must admit the port.
	At netip.AddrPort `json:"at"`
	// Ranges are passed on to View.Lost.
	Ranges []netip.Prefix `json:"ranges"`
	// Vital peers are watched closely in a cluster of any size.
	Vital bool `json:"vital,omitempty"`
	// SameHost is set if the peer may be on this host, so that its replies prove nothing about the network.
	SameHost bool `json:"sameHost,omitempty"`
	// Stopping is set if the peer has announced its stop, so that its silence is no surprise.
	Stopping bool `json:"stopping,omitempty"`
}

// peer is the state of one Peer. Its exported fields are saved.
type peer struct {
	Peer
	Standing standing.Standing `json:"standing"`
	Falls    int               `json:"falls"` // recent ones, which determine the hold-down

	known      bool      // it has responded at some time
	missed     int       // probes since the last reply
	due        time.Time // when the last probe counts as lost
	since      time.Time // of the standing
	firstMiss  time.Time // when the first of the missed probes was sent
	lossyUntil time.Time
	doubt      int // while it is positive, the standing is not reported
}

// replied records a reply to any probe.
func (p *peer) replied(now time.Time) {
	if p.missed > 1 && p.known && p.Standing != standing.Silent {
		p.lossyUntil = now.Add(lossMemory)
	}
	p.known = true
	p.missed = 0

	switch {
	case p.Standing == standing.Silent:
		p.become(standing.Recovering, now)
	case p.Standing == standing.Recovering && now.Sub(p.since) >= delays.Nth(firstHoldDown, longestHoldDown, p.Falls):
		p.become(standing.Good, now)
		p.doubt = 0
	}
}

// probed records that a probe is sent.
func (p *peer) probed(now time.Time) {
	p.missed++
	switch {
	case p.missed == 1:
		if p.Standing != standing.Silent {
			p.firstMiss = now
		}
		p.due = now.Add(roundPeriod)
	case p.missed <= cleanMisses:
		p.due = now.Add(cleanRetry)
	default:
		p.due = now.Add(lossyRetry)
	}
}

func (p *peer) entry() standing.Entry {
	e := standing.Entry{Standing: p.Standing, Ranges: p.Ranges}
	if p.Standing == standing.Silent {
		e.SilentSince = p.firstMiss
	}
	return e
}

// isAwaited reports whether the peer must respond to keep its standing.
func (p *peer) isAwaited() bool { return p.missed > 0 && p.known && p.Standing != standing.Silent }

// hasMissedTooMany applies once the last probe is due.
func (p *peer) hasMissedTooMany(now time.Time) bool {
	return p.missed >= lossyMisses || p.missed >= cleanMisses && !now.Before(p.lossyUntil)
}

// fall makes the peer Silent. A relapse only restarts the hold-down, and a planned stop does not lengthen it.
func (p *peer) fall(now time.Time) {
	switch {
	case p.Stopping || p.Standing == standing.Good && now.Sub(p.since) >= fallMemory:
		p.Falls = 1
	case p.Standing == standing.Good:
		p.Falls++
	}
	p.become(standing.Silent, now)
}

func (p *peer) become(s standing.Standing, now time.Time) {
	p.Standing = s
	p.since = now
}
