package floating

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/pace"
)

// state is what a server leaves to other processes. It is written before the host gets the address.
type state struct {
	Cluster string     `json:"cluster"`
	Node    string     `json:"node"`
	Address netip.Addr `json:"address"`
	Bind    netip.Addr `json:"bind,omitzero"`
	Servers []Server   `json:"servers"`
}

func statePath(l layout.Layout) string { return filepath.Join(l.Run, "floating-ip.json") }

func (s *state) save(l layout.Layout) error { return atomicfile.WriteJSON(statePath(l), s) }

// load returns the zero value if the host has no floating IP. With a corrupt file, the address expires.
func load(l layout.Layout) (s state) {
	_ = atomicfile.ReadJSON(statePath(l), &s)
	return s
}

func (s state) loop(l layout.Layout, log *slog.Logger) *Loop {
	return New(Config{
		Layout: l, Cluster: s.Cluster, Node: s.Node, Address: s.Address, Bind: s.Bind, Log: log,
		Servers: func() []Server { return s.Servers },
		Fitness: func() Fitness { return Standby },
	})
}

// RunStandby stands in for a server that is down, until ctx is cancelled. It returns immediately without a floating IP.
func RunStandby(ctx context.Context, l layout.Layout, log *slog.Logger) {
	if s := load(l); s.Address.IsValid() {
		s.loop(l, log).Run(ctx)
	}
}

// HandOver is Loop.HandOver for a host whose server has exited.
func HandOver(ctx context.Context, l layout.Layout) {
	s := load(l)
	if !s.Address.IsValid() {
		return
	}
	loop := s.loop(l, slog.New(slog.DiscardHandler))
	loop.stopping.Store(true)

	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running.Go(func() { loop.Run(ctx) })
	loop.HandOver(ctx)
}

// Remove takes the floating IP of an earlier start off the host, with its rules, unless it is the one to keep.
func Remove(l layout.Layout, keep netip.Addr) error {
	s := load(l)
	if !s.Address.IsValid() || s.Address == keep {
		return nil
	}
	if err := errors.Join(unassign(s.Address), deleteTable(tableID(l.ID, s.Address))); err != nil {
		return err
	}
	return fspath.RemoveIfExists(statePath(l))
}

// Check returns an error unless the address is in a subnet of this host, and is unused or held by a server of the cluster.
// It takes up to a second. cluster is "" for a new one. owners has the node of each permanent address, which may be off.
func Check(ctx context.Context, host layout.Layout, cluster string, address, bind netip.Addr, owners map[netip.Addr]string) error {
	if load(host).Address == address {
		return nil // from a start that has not saved its settings
	}
	if node, isOwned := owners[address]; isOwned {
		return fmt.Errorf("the node %s already uses it: choose an unused address", node)
	}
	l, held, err := findLink(address, bind)
	if err != nil {
		return err
	}
	if held {
		return errors.New("another cluster on this host uses it")
	}
	n, err := openNeighbors(l, cluster, address)
	if err != nil {
		return err
	}
	defer n.close()

	for range silentSteps {
		if err := n.probe(address); err != nil {
			return fmt.Errorf("probe it on %s: %w", l.name, err)
		}
		if !pace.Sleep(ctx, tick) {
			return ctx.Err()
		}
	}

	responses, reports, err := n.received()
	for _, r := range responses {
		isServer := slices.ContainsFunc(reports, func(from report) bool { return from.MAC == r.mac })
		if r.addr == address && !isServer {
			return fmt.Errorf("the machine with the MAC address %s already uses it: choose an unused address", r.mac)
		}
	}
	return err
}
