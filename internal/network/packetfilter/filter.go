package packetfilter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/nftables"

	"github.com/proa-project/proa/internal/network/nft"
)

const (
	// settleDelay is how long changes by others are collected before they are looked
	// at: a firewall that starts makes dozens of transactions.
	settleDelay = 100 * time.Millisecond
	// retryDelay is the first pause before a repair that the kernel refused is tried again.
	retryDelay = time.Second
	// checkPeriod is how often everything is checked without a report: the kernel does not
	// report changes of ip_tables.
	checkPeriod = 30 * time.Second
)

// Config of a Filter.
type Config struct {
	ClusterID string // 8 hex digits; the end of every table's name
	NetNS     int    // descriptor of the network namespace; 0 = the process's own
	Log       *slog.Logger
}

// Filter owns the nftables tables of a cluster. Its methods are safe for concurrent use.
type Filter struct {
	config Config
	socket socketOptions

	mu     sync.Mutex // guards tables, and lets one transaction at a time through
	tables map[nft.TableID]*table

	peersChanged chan struct{} // other firewalls may need the hosts of new nodes
	problem      atomic.Pointer[error]
}

// table is what is wanted of a table.
type table struct {
	*nft.Table
	// installed is false until the kernel holds exactly what is wanted.
	installed bool
}

// New returns a Filter that has not touched the kernel yet.
func New(c Config) (*Filter, error) {
	if c.ClusterID == "" || c.Log == nil {
		return nil, errors.New("packetfilter: ClusterID and Log are required")
	}
	return &Filter{config: c, peersChanged: make(chan struct{}, 1), tables: map[nft.TableID]*table{}, socket: socketOptions{ports: map[uint32]bool{}}}, nil
}

// Apply makes the changes in the kernel, in one transaction. After an error the
// changes are still wanted: the next call and Run try again.
func (f *Filter) Apply(changes ...*nft.Change) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	tx, err := f.begin()
	if err != nil {
		return err
	}
	var changed []*table
	for _, c := range changes {
		t := f.tables[c.Table]
		if t == nil {
			t = &table{Table: nft.NewTable(c.Table)}
			f.tables[c.Table] = t
		}
		added, removed := t.Apply(c)
		if t.installed && added.Empty() && removed.Empty() {
			continue
		}
		changed = append(changed, t)
		if len(added.Elements[nft.TunnelPeers])+len(removed.Elements[nft.TunnelPeers]) > 0 {
			select {
			case f.peersChanged <- struct{}{}:
			default:
			}
		}
		if t.installed {
			tx.update(added, removed)
		} else {
			tx.install(t.Table)
		}
	}
	if tx.commit() == nil {
		for _, t := range changed {
			t.installed = true
		}
		return nil
	}
	// Somebody else has changed the tables: replace them by what is wanted.
	return f.reinstall(changed)
}

// reinstall replaces tables in the kernel. The caller holds the lock.
func (f *Filter) reinstall(tables []*table) error {
	if len(tables) == 0 {
		return nil
	}
	tx, err := f.begin()
	if err != nil {
		return err
	}
	names := make([]string, len(tables))
	for i, t := range tables {
		t.installed = false
		tx.install(t.Table)
		names[i] = t.ID.String()
	}
	if err := tx.commit(); err != nil {
		return fmt.Errorf("nftables table %s: %w", strings.Join(names, ", "), err)
	}
	for _, t := range tables {
		t.installed = true
	}
	return nil
}

// repair puts back what others changed in our tables, and what is not installed yet.
func (f *Filter) repair(changed map[nft.TableID]bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	var broken []*table
	for id, t := range f.tables {
		if changed[id] && t.installed {
			f.config.Log.Info("Another process changed the packet filter; restoring the rules", "table", id.String())
		}
		if changed[id] || !t.installed {
			broken = append(broken, t)
		}
	}
	return f.reinstall(broken)
}

// Run repairs the tables whenever another program has changed them, and keeps other
// firewalls open for pods and services, until ctx ends. The rules stay.
func (f *Filter) Run(ctx context.Context) error {
	changes, err := f.monitor(ctx)
	if err != nil {
		return fmt.Errorf("packetfilter: watch nftables: %w", err)
	}
	check := time.NewTicker(checkPeriod)
	defer check.Stop()
	changed := map[nft.TableID]bool{}
	for delay := retryDelay; ; {
		err := f.repair(changed)
		if err == nil {
			clear(changed)
		}
		err = errors.Join(err, f.openFirewalls())
		if err != nil && fmt.Sprint(f.Problem()) != err.Error() {
			f.config.Log.Warn("The packet filter is not complete", "err", err)
		}
		f.problem.Store(&err)
		var retry <-chan time.Time
		if err != nil {
			retry, delay = time.After(delay), min(2*delay, checkPeriod)
		} else {
			delay = retryDelay
		}
		select {
		case <-ctx.Done():
			return nil
		case <-retry:
		case <-f.peersChanged:
		case <-check.C:
			f.missing().addTo(changed)
		case by, ok := <-changes:
			if !ok {
				if ctx.Err() == nil {
					return errors.New("packetfilter: the kernel's change notification stream closed")
				}
				return nil
			}
			by.addTo(changed)
			collect(changes, changed, settleDelay)
		}
	}
}

// Problem returns the error of Run's last repair; nil if the rules are complete.
func (f *Filter) Problem() error {
	if err := f.problem.Load(); err != nil {
		return *err
	}
	return nil
}

// Sync does once what Run does whenever something changes.
func (f *Filter) Sync() error { return errors.Join(f.repair(f.missing()), f.openFirewalls()) }

// collect takes in what else is reported within a time.
func collect(changes <-chan tableSet, changed map[nft.TableID]bool, within time.Duration) {
	for end := time.After(within); ; {
		select {
		case <-end:
			return
		case more, ok := <-changes:
			if !ok {
				return
			}
			more.addTo(changed)
		}
	}
}

// Remove takes a cluster's tables, and its rules in other firewalls, off the machine.
func Remove(clusterID string) error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	tables, err := conn.ListTables()
	if err != nil {
		return fmt.Errorf("list nftables tables: %w", err)
	}
	for _, t := range tables {
		if isOurs(t.Name) && strings.HasSuffix(t.Name, "-"+clusterID) {
			conn.DelTable(t)
		}
	}
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("remove nftables tables: %w", err)
	}
	return closeFirewalls(conn, clusterID)
}

// isOurs reports whether a table is of any proa cluster of the machine.
func isOurs(table string) bool { return strings.HasPrefix(table, "proa-") }
