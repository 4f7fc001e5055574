package paths

import (
	"net/netip"
	"slices"
	"time"

	"github.com/proa-project/proa/internal/kube/delays"
)

const (
	// firstRetry is the pause after a round without a pong. It doubles up to the period.
	firstRetry = 250 * time.Millisecond
	// pongTimeout is how long a pong may take.
	pongTimeout = 5 * time.Second
	// patience is how many rounds a path must miss before another one replaces it.
	patience = 2
	// guessAfter is how many rounds must fail, in about 4 s, before Peer.Guesses are tried.
	guessAfter = 5
	// silentPeriods is after how many periods without a pong a peer is reported as silent.
	silentPeriods = 4
)

// periodFor returns the time between pings on a working path. It grows with the cluster, but stays below the 30 s after
// which NATs forget a flow.
func periodFor(peers int) time.Duration {
	return min(max(time.Duration(peers)*250*time.Millisecond, 5*time.Second), 25*time.Second)
}

// Peer is where another node may be.
type Peer struct {
	Key Key
	// Published is the address that the node has chosen. It is preferred whenever it responds.
	Published netip.AddrPort
	// Others are tried while there is no working path, and Guesses only until there has been one.
	Others, Guesses []netip.AddrPort
	// Inside is the node's address behind the tunnel, or the zero value if the tunnel is not to be tested.
	Inside netip.AddrPort
	// Server is set for a server, which is trusted to tell this node its address.
	Server bool
}

// Path is what is known to work for a peer. Its addresses are zero values until one has responded.
type Path struct {
	To   netip.AddrPort `json:"to"`   // where the peer responds
	From netip.Addr     `json:"from"` // the source of its packets
	// Silent is set while no address has responded for several periods.
	Silent bool `json:"-"`
	// Tested is set if the peer responds to pings through the tunnel, and Blocked while it has not for several periods.
	Tested  bool `json:"-"`
	Blocked bool `json:"-"`
}

type ping struct {
	nonce uint64
	to    netip.AddrPort
	sent  time.Time
}

// search is the state of one peer. Its methods do no I/O.
type search struct {
	Peer
	Path
	secret []byte // shared with the peer

	heard    netip.AddrPort // the source of the peer's last ping
	seenAs   netip.AddrPort // this node's address in the peer's last pong
	pending  []ping
	answered bool // in this round
	hurried  bool // a ping was added to this round
	missed   int  // consecutive rounds without a pong
	// silence sums the pauses after those rounds. Unlike the clock, it stands still while this process is paused.
	silence time.Duration
	due     time.Time // of the next round
	// blockage sums the pauses since the last pong through the tunnel.
	blockage time.Duration
}

// update applies what the peer publishes now.
func (s *search) update(p Peer) {
	if p.Published != s.Published {
		s.due = time.Time{}
		if s.missed >= patience { // the peer may have moved to where only WireGuard gets through
			s.To, s.From = netip.AddrPort{}, netip.Addr{}
		}
	}
	if s.missed > 0 && !slices.Equal(p.Others, s.Others) {
		s.due = time.Time{}
	}
	s.Peer = p
}

// round ends the current round, and returns the addresses to ping in the next.
func (s *search) round(now time.Time, period time.Duration) []netip.AddrPort {
	pause := period
	if s.answered {
		s.missed, s.silence = 0, 0
	} else {
		s.Silent = s.silence >= silentPeriods*period
		pause = delays.Nth(firstRetry, period, s.missed+1)
		s.missed, s.silence = s.missed+1, s.silence+pause
	}
	if s.Tested {
		s.Blocked = s.blockage >= silentPeriods*period
		s.blockage += pause
	} else {
		s.Blocked, s.blockage = false, 0
	}
	s.answered, s.hurried, s.due = false, false, now.Add(pause)
	s.pending = slices.DeleteFunc(s.pending, func(p ping) bool { return now.Sub(p.sent) > pongTimeout })

	targets := []netip.AddrPort{s.To, s.Published, s.Inside}
	if s.missed > 0 || s.heard.Addr() != s.From {
		targets = append(targets, s.heard)
	}
	if s.missed >= patience {
		targets = append(targets, s.Others...)
	}
	if s.missed >= guessAfter && !s.To.IsValid() {
		targets = append(targets, s.Guesses...)
	}
	slices.SortFunc(targets, netip.AddrPort.Compare)
	return slices.DeleteFunc(slices.Compact(targets), func(a netip.AddrPort) bool { return !a.IsValid() })
}

// kindTo returns the kind of ping for an address. While the path works, the peer must hear only the source of that path.
func (s *search) kindTo(addr netip.AddrPort) byte {
	switch {
	case addr == s.Inside:
		return kindTunnel
	case addr == s.To || s.missed > 0:
		return kindPing
	}
	return kindTest
}

// pinged records the source of a ping, and reports whether to test it without waiting for the next round.
func (s *search) pinged(from netip.AddrPort) (test bool) {
	test = !s.hurried && (from != s.heard || s.missed > 0)
	s.heard, s.hurried = from, s.hurried || test
	return test
}

// ponged records the response to a ping.
func (s *search) ponged(nonce uint64, seenAs netip.AddrPort) {
	i := slices.IndexFunc(s.pending, func(p ping) bool { return p.nonce == nonce })
	if i < 0 {
		return
	}
	at := s.pending[i].to
	s.pending = slices.Delete(s.pending, i, i+1)
	if at == s.Inside {
		s.Blocked, s.blockage = false, 0
		return
	}

	lost := !s.To.IsValid() || (s.missed >= patience && !s.answered)
	// A third host that replays the peer's ping can relay the test, but the peer then sees that host as its source.
	if at == s.heard && (lost || at == s.To || seenAs == s.seenAs) {
		s.From = at.Addr()
	}
	if lost || at == s.To || at == s.Published {
		s.To, s.seenAs, s.answered, s.Silent = at, seenAs, true, false
	}
}
