package firewall

import (
	"maps"
	"slices"
	"time"

	"github.com/google/nftables"

	"github.com/proa-project/proa/internal/network/nft"
)

// The kernel reports neither changes of ipsets nor the elements that rules add or that expire, so lists must be polled. A
// list is kept for keepFactor times as long as it took to read, which bounds the CPU share of a large one.
const (
	keepFactor = 100
	maxKeep    = 2 * time.Minute
)

// listID identifies an nftables set of addresses, or an ipset if table is zero.
type listID struct {
	table nft.TableID
	name  string
	index uint16 // of an ipset without a name: iptables-nft stores only this
	size  int    // of an address
}

func (id listID) isIPSet() bool { return id.table == nft.TableID{} }

type list struct {
	spans   []span
	known   bool
	expires time.Time
}

// Lists reads and caches the address lists that rules refer to. Read and ParseLegacy leave them out, because blocklists
// have up to hundreds of thousands of entries, and only Bans needs them. It is not safe for concurrent use.
type Lists struct {
	NetNS int // as for Read
	cache map[listID]*list
}

// Expire makes Inputs read a table's sets again.
func (l *Lists) Expire(table nft.TableID) {
	for id, cached := range l.cache {
		if id.table == table || id.isIPSet() { // a new rule's ipset may have the index of a deleted one
			cached.expires = time.Time{}
		}
	}
}

// HasIPSets reports whether the last result of Inputs depends on an ipset.
func (l *Lists) HasIPSets() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(l.cache)), listID.isIPSet)
}

// Inputs returns the tables with only their input chains and those that they lead to, and with the lists filled in.
func (l *Lists) Inputs(tables []Table) (inputs []Table) {
	used := map[listID]*list{}
	for _, t := range tables {
		chains := map[string]*Chain{}
		var visit func(*Chain)
		visit = func(c *Chain) {
			if c == nil || chains[c.Name] != nil {
				return
			}
			filled := &Chain{Name: c.Name, Hook: c.Hook, PolicyDrop: c.PolicyDrop}
			chains[c.Name] = filled
			t.opened = t.opened || slices.ContainsFunc(c.rules, rule.isProas)
			for _, r := range t.markZones(c.rules) {
				filled.rules = append(filled.rules, l.fill(r, used).withinLimits())
				visit(t.Chains[r.target])
			}
		}

		for _, c := range t.Chains {
			if c.filtersAt(nftables.ChainHookInput) {
				visit(c)
			}
		}
		t.Chains = chains
		inputs = append(inputs, t)
	}
	l.cache = used
	return inputs
}

// fill returns a rule with the contents of its lists, and adds those to used.
func (l *Lists) fill(r rule, used map[listID]*list) rule {
	matches := r.matches
	r.matches = nil
	for _, m := range matches {
		if id := m.list; id != nil {
			if used[*id] == nil {
				used[*id] = l.get(*id)
			}
			if !used[*id].known {
				r.opaque = true
				continue
			}
			m.spans = used[*id].spans
		}
		r.matches = append(r.matches, m)
	}
	return r
}

func (l *Lists) get(id listID) *list {
	start, cached := time.Now(), l.cache[id]
	if cached != nil && start.Before(cached.expires) {
		return cached
	}

	spans, err := l.read(id)
	wrongSize := slices.ContainsFunc(spans, func(s span) bool { return len(s.first) != id.size })
	return &list{spans, err == nil && !wrongSize, time.Now().Add(min(keepFactor*time.Since(start), maxKeep))}
}

func (l *Lists) read(id listID) ([]span, error) {
	if id.isIPSet() {
		return readIPSet(l.NetNS, id)
	}
	conn, err := connect(l.NetNS)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.CloseLasting() }()

	byValue, err := readSet(conn, id.table, id.name)
	return byValue[""], err
}
