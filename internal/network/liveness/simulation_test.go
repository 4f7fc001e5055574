package liveness

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/standing"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of the simulations")
	seeds     = flag.Uint64("seeds", 3, "how many seeds each simulation tries")
)

// tick is the resolution of the simulated clock.
const tick = 10 * time.Millisecond

// host is a simulated node. Its kernel responds while it is on, whatever its detector does.
type host struct {
	Peer
	object   *v1.Node
	detector *detector // nil for the previous release
	off      bool
	paused   bool // its process is not scheduled
	offline  bool // it cannot write to the API
	lies     bool // the test writes its report

	next    time.Time
	inbox   []reply
	probes  int
	writes  int
	falls   int // of its peers
	changes int // of the set of peers that its rules avoid
}

type reply struct {
	from netip.Addr
	at   time.Time
}

// world runs detectors on a simulated network and clock. The first host is a server.
type world struct {
	*testing.T
	random  *rand.Rand
	now     time.Time
	hosts   []*host
	running []*host
	byAddr  map[netip.Addr]*host
	latency time.Duration // of a round trip
	drops   func(from, to *host) bool

	agreed       standing.Table
	sliceChanges int // of the set of nodes that EndpointSlices avoid
}

// simulate runs a scenario with each seed, in a cluster whose first hosts have detectors, after those have settled.
func simulate(t *testing.T, hosts, detectors int, scenario func(w *world)) {
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprintf("%d nodes, -seed=%d", hosts, seed), func(t *testing.T) {
			w := newWorld(t, seed, hosts)
			w.start(w.hosts[:detectors]...)
			w.run(time.Second)
			scenario(w)
		})
	}
}

func newWorld(t *testing.T, seed uint64, hosts int) *world {
	w := &world{T: t, random: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), byAddr: map[netip.Addr]*host{}}
	w.heal()
	for i := range hosts {
		addr := netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), 1})
		h := &host{Peer: Peer{Name: fmt.Sprintf("n%d-%d", seed, i), At: netip.AddrPortFrom(addr, 10250)}}
		h.object = &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: h.Name, Annotations: map[string]string{}}}
		h.object.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue}}
		w.hosts = append(w.hosts, h)
		w.byAddr[addr] = h
	}
	w.hosts[0].object.Labels = map[string]string{nodemeta.ControlPlaneRole: ""}
	return w
}

func (w *world) peersOf(h *host) (peers []Peer) {
	for _, other := range w.hosts {
		if other != h {
			peers = append(peers, other.Peer)
		}
	}
	return peers
}

func (w *world) start(hosts ...*host) {
	for _, h := range hosts {
		if h.detector == nil {
			h.detector = newDetector(h.Name, nil, w.now)
			h.detector.setPeers(w.peersOf(h))
			h.next = w.now.Add(time.Duration(w.random.Int64N(int64(roundPeriod))))
			w.running = append(w.running, h)
		}
	}
}

// restart replaces a detector with one that has read its file.
func (w *world) restart(h *host) {
	var known []*peer
	data, err := json.Marshal(h.detector.known())
	if err == nil {
		err = json.Unmarshal(data, &known)
	}
	if err != nil {
		w.Fatal(err)
	}
	h.detector = newDetector(h.Name, known, w.now)
	h.detector.setPeers(w.peersOf(h))
}

func (w *world) heal() { w.drops = func(_, _ *host) bool { return false } }

func (w *world) run(d time.Duration) { w.until(d, func() bool { return false }) }

// until runs until a condition holds, and reports whether it did within the limit.
func (w *world) until(limit time.Duration, condition func() bool) bool {
	for end := w.now.Add(limit); w.now.Before(end); w.now = w.now.Add(tick) {
		for _, h := range w.running {
			if !h.off && !h.paused && !w.now.Before(h.next) {
				w.step(h)
			}
		}
		if condition() {
			return true
		}
	}
	return false
}

func (w *world) within(limit time.Duration, what string, condition func() bool) {
	w.Helper()
	if !w.until(limit, condition) {
		w.Fatalf("not within %v: %s", limit, what)
	}
}

func (w *world) step(h *host) {
	var arrived []netip.Addr
	h.inbox = slices.DeleteFunc(h.inbox, func(r reply) bool {
		if !r.at.After(w.now) {
			arrived = append(arrived, r.from)
		}
		return !r.at.After(w.now)
	})

	before := h.detector.view
	var probes []*peer
	probes, h.next = h.detector.step(w.now, arrived)
	h.probes += len(probes)
	for _, p := range probes {
		if to := w.byAddr[p.At.Addr()]; !to.off && !w.drops(h, to) && !w.drops(to, h) {
			h.inbox = append(h.inbox, reply{p.At.Addr(), w.now.Add(w.latency)})
		}
	}

	view := h.detector.view
	for name := range standing.Changes(before.Lost, view.Lost) {
		if view.Silent(name) {
			h.falls++
		}
	}
	if len(view.Lost) != len(before.Lost) {
		h.changes++
	}
	if !h.offline && !h.lies {
		w.write(h, view.Report)
	}
}

// write stores a report, and passes its effects on to the controller and the nodes.
func (w *world) write(h *host, report standing.Report) {
	text := report.String()
	if h.object.Annotations[standing.ReportAnnotation] == text {
		return
	}
	h.object.Annotations[standing.ReportAnnotation] = text
	h.writes++

	var objects []*v1.Node
	for _, h := range w.hosts {
		objects = append(objects, h.object)
	}
	agreed, accused := standing.Agree(objects), standing.Accused(objects)
	if len(agreed) != len(w.agreed) {
		w.sliceChanges++
	}
	w.agreed = agreed
	for _, h := range w.running {
		h.detector.setInterests(Interests{Accused: accused, Busy: h.detector.interests.Busy})
	}
}

// allAvoid reports whether all other working detectors find a host silent.
func (w *world) allAvoid(victim *host) func() bool {
	return func() bool {
		return !slices.ContainsFunc(w.running, func(h *host) bool { return h != victim && !h.off && !h.detector.view.Silent(victim.Name) })
	}
}

func (w *world) allGood() bool {
	return len(w.agreed) == 0 && !slices.ContainsFunc(w.running, func(h *host) bool { return len(h.detector.view.Lost) > 0 })
}

func (w *world) expectAgreed(want standing.Report) {
	w.Helper()
	got := standing.Report{}
	for name, e := range w.agreed {
		got[name] = e.Standing
	}
	if got.String() != want.String() {
		w.Errorf("EndpointSlices avoid %q, want %q", got, want)
	}
}

func (w *world) expectNoVerdicts() {
	w.Helper()
	for _, h := range w.running {
		if h.falls > 0 || h.writes > 0 && !h.lies {
			w.Errorf("%s took a host for dead %d times and wrote %d reports, want neither", h.Name, h.falls, h.writes)
		}
	}
}

func (w *world) last() *host { return w.hosts[len(w.hosts)-1] }
