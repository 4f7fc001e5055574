package floating

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/sys/pace"
)

const (
	// renewPause is the time between two looks at the host's addresses and the servers, each of which renews the address.
	renewPause = 500 * time.Millisecond
	// lifetime is how long the address outlasts a process that hangs, and so bounds the time with two holders.
	lifetime = 4 * time.Second
	// soleLifetime applies if no other server could take the address.
	soleLifetime = time.Hour
	// handOverTimeout bounds the wait for a successor.
	handOverTimeout = 4 * time.Second
)

// Server is another server of the cluster, with the addresses of its host.
type Server struct {
	Name  string       `json:"name"`
	Addrs []netip.Addr `json:"addrs"`
}

// Config configures a Loop.
type Config struct {
	Layout  layout.Layout
	Cluster string // the ID that all hosts share
	Node    string
	Address netip.Addr
	Bind    netip.Addr // --bind-address, if any
	APIPort uint16
	Pods    []netip.Prefix // the cluster's pod ranges
	// Servers returns the other servers in a stable order, whether they run or not.
	Servers func() []Server
	Fitness func() Fitness
	// Filter may be nil if Fitness never allows taking the address. The kernel then keeps the rules that it has.
	Filter interface{ Apply(...*nft.Change) error }
	// Announce, if set, gets the result of Status.Usable at the start and after each change, until it returns true.
	Announce func(usable bool) (done bool)
	Log      *slog.Logger
}

// Loop takes part in keeping the address on one server. Its methods are safe for concurrent use.
type Loop struct {
	config   Config
	stopping atomic.Bool

	mu     sync.Mutex
	status Status

	// Used by Run only.
	decider   *decider
	link      link
	neighbors *neighbors // nil without a link
	servers   []Server   // those on the link, each with its address there
	saved     *state
	held      bool
	renewed   time.Time
	applied   *rules
	announced bool
	noRelay   netip.Addr // the relay that the kernel has rejected, perhaps because it lacks nftables' dup
}

// New returns a Loop that has not touched the host yet.
func New(c Config) *Loop {
	l := &Loop{config: c, decider: newDecider(c.Address)}
	if found, held, err := findLink(c.Address, c.Bind); err == nil {
		l.status = Status{Own: found.own.Addr(), held: held}
	}
	return l
}

// Status returns the result of the latest step.
func (l *Loop) Status() Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.status
}

// Run returns when ctx is cancelled. It leaves the address on the host, for the next process to renew.
func (l *Loop) Run(ctx context.Context) {
	defer l.disconnect()
	for {
		pause := tick
		err := l.step(time.Now())
		if err != nil {
			l.disconnect()
			pause = renewPause
		}
		l.publish(err)
		if !pace.Sleep(ctx, pause) {
			return
		}
	}
}

// HandOver gives the address to another server, and keeps this one from taking it again. It returns once clients have
// been told, or when no server can take it. Run must be running.
func (l *Loop) HandOver(ctx context.Context) {
	l.stopping.Store(true)
	began := time.Now()
	for status := l.Status(); status.held; status = l.Status() {
		waited := time.Since(began)
		noSuccessor := len(l.config.Servers()) == 0 || (!status.leaving && waited > reportLifetime)
		if noSuccessor || waited > handOverTimeout || !pace.Sleep(ctx, tick/2) {
			return
		}
	}
}

// Resume lets the server take the address again after HandOver.
func (l *Loop) Resume() { l.stopping.Store(false) }

func (l *Loop) step(now time.Time) error {
	isDue := now.Sub(l.renewed) >= renewPause || l.neighbors == nil
	if isDue {
		if err := l.refresh(); err != nil {
			return err
		}
		l.renewed = now
	}

	o := observation{now: now, own: l.link.own.Addr(), mac: l.link.mac, fitness: l.fitness(), held: l.held}
	for _, s := range l.servers {
		o.servers = append(o.servers, s.Addrs[0])
	}
	var err error
	if o.responses, o.reports, err = l.neighbors.received(); err != nil {
		return fmt.Errorf("receive on %s: %w", l.link.name, err)
	}
	return l.act(l.decider.step(o), isDue)
}

func (l *Loop) fitness() Fitness {
	if l.stopping.Load() {
		return Stopping
	}
	return l.config.Fitness()
}

// refresh reads the link and the servers again.
func (l *Loop) refresh() error {
	c := l.config
	found, held, err := findLink(c.Address, c.Bind)
	l.held = held
	if err != nil {
		return err
	}
	if found != l.link || l.neighbors == nil {
		l.disconnect()
		if l.neighbors, err = openNeighbors(found, c.Cluster, c.Address); err != nil {
			return err
		}
		l.link = found
		l.applied = nil
	}

	l.servers = onLink(c.Servers(), found.own, c.Address)
	if c.Filter == nil {
		return nil
	}
	next := &state{Cluster: c.Cluster, Node: c.Node, Address: c.Address, Bind: c.Bind, Servers: l.servers}
	if l.saved == nil || !slices.EqualFunc(l.saved.Servers, next.Servers, sameServer) {
		if err := next.save(c.Layout); err != nil {
			return err
		}
		l.saved = next
	}
	return nil
}

// onLink returns the servers that have an address in the subnet. The others can neither take the address nor see who has it.
func onLink(all []Server, own netip.Prefix, floating netip.Addr) (servers []Server) {
	for _, s := range all {
		i := slices.IndexFunc(s.Addrs, func(a netip.Addr) bool { return own.Contains(a) && a != floating && a != own.Addr() })
		if i >= 0 {
			servers = append(servers, Server{s.Name, s.Addrs[i : i+1]})
		}
	}
	return servers
}

func sameServer(a, b Server) bool { return a.Name == b.Name && slices.Equal(a.Addrs, b.Addrs) }

func (l *Loop) disconnect() {
	if l.neighbors != nil {
		l.neighbors.close()
		l.neighbors = nil
	}
}

func (l *Loop) act(a actions, renew bool) error {
	c := l.config
	if err := l.apply(a.rules); err != nil && a.take {
		return err // otherwise the filter retries, and reports it
	}

	switch {
	case a.release:
		if err := unassign(c.Address); err != nil {
			return err
		}
		l.held = false
		c.Log.Info("Released the floating IP", "address", c.Address, "inMinority", l.decider.peers.inMinority())
	case a.take || (l.held && renew):
		valid := lifetime
		if len(l.servers) == 0 {
			valid = soleLifetime
		}
		if err := assign(l.link, c.Address, valid); err != nil {
			return err
		}
		l.held = true
	}
	if a.take {
		c.Log.Info("Took the floating IP", "address", c.Address, "interface", l.link.name)
	}

	// A packet that cannot be sent is like one that is lost.
	if a.announce {
		_ = l.neighbors.announce(c.Address)
	}
	for _, addr := range a.probes {
		_ = l.neighbors.probe(addr)
	}
	if a.report != nil {
		_ = l.neighbors.send(*a.report)
	}
	return nil
}

func (l *Loop) apply(r rules) error {
	c := l.config
	if r.relay == l.noRelay {
		r.relay = netip.Addr{}
	} else {
		l.noRelay = netip.Addr{} // the cause may have passed by the next move
	}
	if c.Filter == nil || (l.applied != nil && *l.applied == r) {
		return nil
	}

	l.applied = &r
	err := c.Filter.Apply(r.compile(c, l.link))
	if err != nil && r.relay.IsValid() {
		c.Log.Warn("Connections to the floating IP that its previous holder has accepted will end", "err", err)
		l.noRelay = r.relay
		return l.apply(r)
	}
	return err
}
