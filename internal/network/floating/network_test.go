package floating

import (
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"
)

var address = netip.MustParseAddr("192.0.2.100")

// host is a simulated server. Its kernel works whether or not a process runs.
type host struct {
	addr netip.Addr
	mac  mac
	off  bool

	expires time.Time // of the address in the kernel
	rules   rules

	decider   *decider // nil without a process that takes part, as on a server of an earlier release
	fitness   Fitness
	stalled   time.Time // the process does not run before then
	responses []response
	reports   []report
}

// network is a link with servers, and with a client that reaches all of them.
type network struct {
	*testing.T
	random *rand.Rand
	now    time.Time
	hosts  []*host

	cut    map[[2]*host]bool // from, to
	loss   float64
	starve bool // processes stall for up to 3 s at a time

	client   *host // where the client's neighbor entry leads
	takes    int
	overlaps int
}

func newNetwork(t *testing.T, seed uint64, servers int) *network {
	n := &network{T: t, random: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), cut: map[[2]*host]bool{}}
	for i, order := range n.random.Perm(servers) {
		h := &host{addr: netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}), mac: mac{2, byte(order)}}
		h.start(Serving)
		n.hosts = append(n.hosts, h)
	}
	return n
}

// start replaces the host's process.
func (h *host) start(fitness Fitness) {
	h.off = false
	h.decider = newDecider(address)
	h.fitness = fitness
	h.stalled = time.Time{}
	h.responses = nil
	h.reports = nil
}

func (h *host) powerOff() { *h = host{addr: h.addr, mac: h.mac, off: true} }

func (n *network) holds(h *host) bool { return n.now.Before(h.expires) }

func (n *network) holders() (all []*host) {
	for _, h := range n.hosts {
		if n.holds(h) {
			all = append(all, h)
		}
	}
	return all
}

func (n *network) others(h *host) (all []*host) {
	for _, i := range n.random.Perm(len(n.hosts)) {
		if n.hosts[i] != h {
			all = append(all, n.hosts[i])
		}
	}
	return all
}

// partition drops the packets from and to a host, as selected.
func (n *network) partition(h *host, from []*host, inbound, outbound bool) {
	for _, other := range from {
		n.cut[[2]*host{other, h}] = inbound
		n.cut[[2]*host{h, other}] = outbound
	}
}

func (n *network) delivers(from, to *host) bool {
	return !to.off && !n.cut[[2]*host{from, to}] && n.random.Float64() >= n.loss
}

// serves reports whether a new connection of the client is accepted.
func (n *network) serves() bool { return n.client != nil && n.client.rules.open }

// run advances the time, and calls each after every tick.
func (n *network) run(length time.Duration, each ...func()) {
	for end := n.now.Add(length); n.now.Before(end); {
		n.now = n.now.Add(tick)
		for _, h := range n.others(nil) {
			if h.decider == nil || n.now.Before(h.stalled) {
				continue
			}
			n.step(h)
			if n.starve && n.random.IntN(5) == 0 {
				h.stalled = n.now.Add(time.Duration(n.random.IntN(30)) * tick)
			}
		}
		for _, f := range each {
			f()
		}
	}
}

func (n *network) step(h *host) {
	others := n.others(h)
	o := observation{now: n.now, own: h.addr, mac: h.mac, fitness: h.fitness, held: n.holds(h), responses: h.responses, reports: h.reports}
	for _, other := range others {
		o.servers = append(o.servers, other.addr)
	}
	h.responses = nil
	h.reports = nil
	a := h.decider.step(o)

	if h.fitness != Standby {
		h.rules = a.rules
	}
	if a.take {
		n.takes++
	}
	if a.release {
		h.expires = time.Time{}
	} else if a.take || o.held {
		h.expires = n.now.Add(lifetime)
	}
	if a.announce && n.random.Float64() >= n.loss {
		n.client = h
	}

	for _, other := range others {
		if a.announce && n.delivers(h, other) {
			other.responses = append(other.responses, response{address, h.mac})
		}
		if a.report != nil && n.delivers(h, other) {
			other.reports = append(other.reports, *a.report)
		}
		for _, target := range a.probes {
			has := target == other.addr || (target == address && n.holds(other))
			if has && n.delivers(h, other) && n.delivers(other, h) {
				h.responses = append(h.responses, response{target, other.mac})
			}
		}
	}
}

// holder returns the only holder, which the client must be using.
func (n *network) holder() *host {
	n.Helper()
	all := n.holders()
	if len(all) != 1 || all[0] != n.client || !n.serves() {
		n.Fatalf("%d hosts hold the address, and the client is served: %t; want one holder that serves", len(all), n.serves())
	}
	return all[0]
}

// settle returns the holder after a random time, so that events meet the probes in any phase.
func (n *network) settle() *host {
	n.Helper()
	n.run(8*time.Second + time.Duration(n.random.IntN(30))*tick)
	return n.holder()
}

// stays returns a check that the address is on one host only.
func (n *network) stays(want *host) func() {
	return func() {
		n.Helper()
		if got := n.holder(); got != want {
			n.Fatalf("the address is on %s, want %s", got.addr, want.addr)
		}
	}
}

func (n *network) alwaysServes() {
	n.Helper()
	if !n.serves() {
		n.Fatal("a connection of the client is not accepted")
	}
}

// atMostOneHolder allows for the few ticks in which a handover has two.
func (n *network) atMostOneHolder() {
	n.Helper()
	all := n.holders()
	if n.overlaps++; len(all) < 2 {
		n.overlaps = 0
	}
	if n.overlaps > 3 {
		n.Fatalf("%s and %s both hold the address", all[0].addr, all[1].addr)
	}
}
