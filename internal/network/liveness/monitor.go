package liveness

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/proa-project/proa/internal/kube/standing"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// savePause limits the writes of the file while many peers respond for the first time.
	savePause = time.Second
	// listenPause is the time between attempts to open the socket.
	listenPause = 5 * time.Second
)

// SilentMessage is logged when a peer falls silent.
const SilentMessage = "A node has stopped responding, so Services avoid its endpoints"

// Config configures a Monitor. All fields are required.
type Config struct {
	Node string
	// Addr is this node's cluster address, in the IP family of the peers'.
	Addr netip.Addr
	File string
	Log  *slog.Logger
}

// Monitor probes the peers. It is safe for concurrent use.
type Monitor struct {
	config Config
	wake   chan struct{}
	saved  time.Time // used by Run only

	mu       sync.Mutex
	detector *detector
	view     View
	changed  chan struct{}
}

// New returns a Monitor with the peers and the View of the previous process, if any.
func New(c Config) *Monitor {
	var known []*peer
	if atomicfile.ReadJSON(c.File, &known) != nil {
		known = nil // the peers count as Good until they have responded again
	}
	known = slices.DeleteFunc(known, func(p *peer) bool {
		return p == nil || !p.At.IsValid() || p.Standing < standing.Good || p.Standing > standing.Silent
	})

	d := newDetector(c.Node, known, time.Now())
	return &Monitor{config: c, wake: make(chan struct{}, 1), detector: d, view: d.view, changed: make(chan struct{})}
}

// View returns the current findings, and a channel that is closed when they change.
func (m *Monitor) View() (View, <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.view, m.changed
}

// Responds reports whether a node's kernel responds, and whether it ever has.
func (m *Monitor) Responds(node string) (responds, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.detector.byName[node]
	known = p != nil && p.known
	return known && p.Standing != standing.Silent, known
}

// SetPeers replaces the peers.
func (m *Monitor) SetPeers(peers []Peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.detector.setPeers(peers)
	m.publish()
	pace.Wake(m.wake)
}

// SetInterests replaces the interests.
func (m *Monitor) SetInterests(in Interests) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.detector.setInterests(in)
	m.publish()
}

// Run probes until ctx is cancelled. Without peers, it has neither a socket nor a timer.
func (m *Monitor) Run(ctx context.Context) {
	for ctx.Err() == nil {
		if !m.hasPeers() {
			select {
			case <-ctx.Done():
			case <-m.wake:
			}
			continue
		}

		s, err := listen(m.config.Addr)
		if err != nil {
			m.config.Log.Warn("Failed to probe the other nodes, will retry", "err", err)
			pace.Sleep(ctx, listenPause)
			continue
		}
		for probing := true; probing; {
			probing = pace.Sleep(ctx, time.Until(m.step(s))) && m.hasPeers()
			m.save(!probing)
		}
		s.close()
	}
}

func (m *Monitor) hasPeers() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.detector.ring) > 0
}

func (m *Monitor) step(s *socket) (next time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	now := time.Now() // before the replies are read, so that a pause between the two hides none
	probes, next := m.detector.step(now, s.receive())
	if s.send(probes) != nil {
		m.detector.unsent(probes)
	}
	m.publish()
	return next
}

// publish announces a change of the detector's view. The caller holds m.mu.
func (m *Monitor) publish() {
	before, now := m.view, m.detector.view
	if before.equal(now) {
		return
	}
	m.view = now
	close(m.changed)
	m.changed = make(chan struct{})

	for name := range standing.Changes(before.Lost, now.Lost) {
		if now.Silent(name) {
			m.config.Log.Warn(SilentMessage, "node", name)
		} else {
			m.config.Log.Info("The standing of a node has improved", "node", name, "standing", now.Lost[name].Standing.String())
		}
	}
	if now.CutOff && !before.CutOff {
		m.config.Log.Warn("No other host responds, so this one may be disconnected")
	}
}

func (m *Monitor) save(isLast bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.detector.unsaved || !isLast && time.Since(m.saved) < savePause {
		return
	}

	m.saved = time.Now()
	m.detector.unsaved = false
	if err := atomicfile.WriteJSON(m.config.File, m.detector.known()); err != nil {
		m.config.Log.Warn("Failed to save which nodes respond", "err", err)
	}
}
