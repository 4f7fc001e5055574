package liveness

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/proa-project/proa/internal/kube/standing"
)

// View is what a node has found out by its own probes. It must not be modified.
type View struct {
	// Lost has the peers that are Silent or Recovering.
	Lost standing.Table
	// CutOff is set if this node suspects itself: several other hosts have responded before, and none does now.
	CutOff bool
	// Report is the part of Lost that this node testifies to.
	Report standing.Report
}

// Silent reports whether a node's kernel has stopped responding.
func (v View) Silent(node string) bool { return v.Lost[node].Standing == standing.Silent }

func (v View) equal(o View) bool {
	return v.CutOff == o.CutOff && v.Lost.Equal(o.Lost) && maps.Equal(v.Report, o.Report)
}

// detector decides whom to probe, and what the replies mean. It does no I/O. While no standing changes, the cost of a
// step does not depend on the number of peers.
type detector struct {
	self      string
	interests Interests
	byName    map[string]*peer
	byAddr    map[netip.Addr]*peer
	ring      []*peer
	watched   []*peer
	lost      []*peer
	awaited   []*peer

	ringTurn, lostTurn rotation
	nextRound          time.Time

	view    View
	stale   bool // view may be out of date
	unsaved bool // the result of known has changed
}

// newDetector continues with the peers that an earlier detector has known.
func newDetector(self string, known []*peer, now time.Time) *detector {
	d := &detector{self: self, byName: map[string]*peer{}}
	var peers []Peer
	for _, p := range known {
		p.known = true
		p.since = now
		p.firstMiss = now // it may have returned meanwhile
		d.byName[p.Name] = p
		peers = append(peers, p.Peer)
	}
	d.setPeers(peers)
	return d
}

// known returns the peers that have responded at some time.
func (d *detector) known() []*peer {
	return slices.DeleteFunc(slices.Clone(d.ring), func(p *peer) bool { return !p.known })
}

// setPeers replaces the peers. One with a new address has never responded.
func (d *detector) setPeers(peers []Peer) {
	before := d.byName
	d.byName = make(map[string]*peer, len(peers))
	d.byAddr = make(map[netip.Addr]*peer, len(peers))
	d.ring = nil
	for _, now := range peers {
		p := before[now.Name]
		if p == nil || p.At != now.At {
			p = &peer{}
		}
		p.Peer = now
		d.byName[p.Name] = p
		d.byAddr[p.At.Addr()] = p
		d.ring = append(d.ring, p)
	}
	sortRing(d.self, d.ring)

	isGone := func(p *peer) bool { return d.byName[p.Name] != p }
	d.awaited = slices.DeleteFunc(d.awaited, isGone)
	for _, p := range before {
		d.unsaved = d.unsaved || p.known && isGone(p)
	}
	d.setInterests(d.interests)
}

func (d *detector) setInterests(in Interests) {
	d.interests = in
	d.watched = chooseWatched(d.ring, d.byName, in)
	d.updateView()
}

// step takes the replies that have arrived up to now. It returns the probes to send, and the time of the next step.
func (d *detector) step(now time.Time, replies []netip.Addr) (probes []*peer, next time.Time) {
	for _, addr := range replies {
		if p := d.byAddr[addr]; p != nil {
			wasKnown, before := p.known, p.Standing
			p.replied(now)
			d.noteChange(!wasKnown || p.Standing != before)
		}
	}

	d.awaited = slices.DeleteFunc(d.awaited, func(p *peer) bool { return !p.isAwaited() })
	for _, p := range d.awaited {
		switch {
		case now.Before(p.due):
		case p.hasMissedTooMany(now):
			p.fall(now)
			p.doubt = 0
			d.noteChange(true)
		default:
			p.probed(now)
			probes = append(probes, p)
		}
	}

	if !now.Before(d.nextRound) {
		probes = append(probes, d.round(now)...)
		d.nextRound = now.Add(roundPeriod)
	}
	if d.stale {
		d.updateView()
	}

	next = d.nextRound
	for _, p := range d.awaited {
		if p.isAwaited() && p.due.Before(next) {
			next = p.due
		}
	}
	return probes, next
}

// round returns the regular probes.
func (d *detector) round(now time.Time) (probes []*peer) {
	for _, p := range slices.Concat(d.watched, d.ringTurn.next(d.ring), d.lostTurn.next(d.lost)) {
		if p.isAwaited() || slices.Contains(probes, p) {
			continue
		}
		if p.doubt > 0 && p.Standing == standing.Silent && !d.view.CutOff {
			p.doubt--
			d.stale = true
		}

		p.probed(now)
		probes = append(probes, p)
		if p.isAwaited() {
			d.awaited = append(d.awaited, p)
		}
	}
	return probes
}

// unsent takes back probes that this node has failed to send.
func (d *detector) unsent(probes []*peer) {
	for _, p := range probes {
		p.missed--
	}
}

func (d *detector) noteChange(changed bool) {
	d.stale = d.stale || changed
	d.unsaved = d.unsaved || changed
}

func (d *detector) updateView() {
	d.stale = false
	d.view = View{Lost: standing.Table{}, CutOff: d.isCutOff(), Report: standing.Report{}}
	d.lost = nil
	for i, p := range d.ring {
		if p.Standing == standing.Good {
			continue
		}
		d.lost = append(d.lost, p)
		d.view.Lost[p.Name] = p.entry()

		// What a node has seen while it was cut off says nothing about the others.
		if d.view.CutOff {
			p.doubt = doubtMisses
		}
		if i < witnessed && p.doubt == 0 {
			d.view.Report[p.Name] = p.Standing
		}
	}
}

// isCutOff takes two silent peers. With one, this node cannot tell which of them has failed.
func (d *detector) isCutOff() bool {
	silent := 0
	for _, p := range d.watched {
		switch {
		case !p.known || p.SameHost:
		case p.Standing != standing.Silent:
			return false
		case !p.Stopping:
			silent++
		}
	}
	return silent >= 2
}
