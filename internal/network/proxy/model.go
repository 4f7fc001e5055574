package proxy

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/network/nft"
)

// model computes the nftables table of one IP family for all Services. It never touches the kernel; it collects pending
// updates in model.change.
type model struct {
	family   *nft.Family
	pods     []netip.Prefix // pod CIDRs of all nodes
	reserved []uint16       // host TCP ports that Services must not use
	change   *nft.Change

	listenAddrs []netip.Addr        // of node ports; nil means all
	otherHosts  map[netip.Addr]bool // of both families

	services map[string]rankedRules
	claims   map[Frontend][]claim
	actions  map[Frontend]Action // action of the Service that currently owns each frontend
	uses     map[string]int      // reference counts of chains, sets and elements, by name
	// changedUDP are the UDP frontends whose conntrack entries may be stale.
	changedUDP map[Frontend]bool
	resetting  bool // the table has the resetHooks
}

// rankedRules pairs a Service's rules with a sort key that decides which Service wins if several use the same address
// and port.
type rankedRules struct {
	Rules
	service, order string
}

// claim is a Service's request to receive the traffic for an address and port. If several Services list the same
// external address and port, the one with the lowest claim.order gets the traffic.
type claim struct {
	service, order string
	action         Action
}

// claimOn returns the Service's claim to the traffic for an address and port. If the address is the Service's cluster
// IP, the claim gets top priority, so that another Service cannot steal the traffic by listing that IP as an external
// address.
func (r rankedRules) claimOn(at Frontend, a Action) claim {
	if slices.Contains(r.ClusterIPs, at.Addr) {
		return claim{r.service, "", a}
	}
	return claim{r.service, r.order, a}
}

func newModel(table nft.TableID, f *nft.Family, pods []netip.Prefix, reserved ...uint16) *model {
	m := &model{
		family: f, pods: f.Only(pods), reserved: reserved, change: nft.NewChange(table), services: map[string]rankedRules{}, claims: map[Frontend][]claim{},
		actions: map[Frontend]Action{}, uses: map[string]int{}, changedUDP: map[Frontend]bool{},
	}
	m.addBase()
	return m
}

// changes returns the nftables changes accumulated since the last call.
func (m *model) changes() *nft.Change {
	c := m.change
	m.change = nft.NewChange(c.Table)
	return c
}

// setService replaces a Service's rules. It adds the new rules before releasing the old rules, so that objects shared
// by both are never removed.
func (m *model) setService(service, order string, r Rules) {
	old := m.services[service]
	now := rankedRules{r.of(m.family), service, order}
	m.use(now.Rules)
	for at, action := range now.Frontends {
		m.claim(at, now.claimOn(at, action), true)
		if mayStrandFlows(old.Serving[at], now.Serving[at]) {
			m.changedUDP[at] = true
		}
	}
	for at, action := range old.Frontends {
		m.claim(at, old.claimOn(at, action), false)
	}
	m.release(old.Rules)
	if m.services[service] = now; len(now.ClusterIPs) == 0 {
		delete(m.services, service)
	}
}

// first increments an object's reference count and reports whether this is the first reference.
func (m *model) first(name string) bool {
	m.uses[name]++
	return m.uses[name] == 1
}

// last decrements an object's reference count and reports whether it reached zero.
func (m *model) last(name string) bool {
	m.uses[name]--
	if m.uses[name] > 0 {
		return false
	}
	delete(m.uses, name)
	return true
}

func (m *model) use(r Rules) {
	for name, ranges := range r.Firewalls {
		if m.first(name) {
			m.addFirewall(name, ranges)
		}
	}
	for name, p := range r.Pools {
		for _, e := range p.stickyEndpoints() {
			m.useStickyEndpoint(e)
		}
		if m.first(name) {
			m.addPool(p)
		}
	}
	for _, a := range r.ClusterIPs {
		if m.first("cluster IP " + a.String()) {
			m.change.PutElement(clusterIPs, nft.Element{Key: nft.Key(a)})
		}
	}
	for _, s := range r.HostSockets {
		if m.first(fmt.Sprint(s)) {
			m.change.PutElement(s.set(), s.element())
		}
	}
	for _, a := range r.LocalEndpoints {
		if m.first("local endpoint " + a.String()) {
			m.change.PutElement(hairpin, nft.Element{Key: nft.Key(a, a)})
		}
	}
}

func (m *model) release(r Rules) {
	for name := range r.Firewalls {
		if m.last(name) {
			m.deleteFirewall(name)
		}
	}
	for name, p := range r.Pools {
		if m.last(name) {
			m.deletePool(p)
		}
		for _, e := range p.stickyEndpoints() {
			m.releaseStickyEndpoint(e)
		}
	}
	for _, a := range r.ClusterIPs {
		if m.last("cluster IP " + a.String()) {
			m.change.DeleteElement(clusterIPs, nft.Element{Key: nft.Key(a)})
		}
	}
	for _, s := range r.HostSockets {
		if m.last(fmt.Sprint(s)) {
			m.change.DeleteElement(s.set(), s.element())
		}
	}
	for _, a := range r.LocalEndpoints {
		if m.last("local endpoint " + a.String()) {
			m.change.DeleteElement(hairpin, nft.Element{Key: nft.Key(a, a)})
		}
	}
}

// claim adds or removes a Service's claim on an address and port, and then directs that traffic to the Service with the
// highest-ranked claim.
func (m *model) claim(at Frontend, c claim, add bool) {
	all := slices.Clone(m.claims[at])
	if add {
		i, _ := slices.BinarySearchFunc(all, c, func(a, b claim) int { return cmp.Compare(a.order, b.order) })
		all = slices.Insert(all, i, c)
	} else if i := slices.Index(all, c); i >= 0 {
		all = slices.Delete(all, i, i+1)
	}
	old, had := m.actions[at]
	before := m.routeOf(at)
	if len(all) == 0 {
		delete(m.claims, at)
		delete(m.actions, at)
		m.setFrontend(at, Action{})
	} else {
		m.claims[at], m.actions[at] = all, all[0].action
		m.useChains(all[0].action)
		m.setFrontend(at, all[0].action)
	}
	if had {
		m.releaseChains(old)
	}
	if at.Protocol == v1.ProtocolUDP && m.routeOf(at) != before {
		m.changedUDP[at] = true
	}
}

// useChains takes a reference to the action's chain for external clients, if it has one, and creates the chain on first
// use.
func (m *model) useChains(a Action) {
	if e, ok := a.external(); ok && m.first(e.Name()) {
		m.change.PutChain(m.externalChain(e))
	}
}

func (m *model) releaseChains(a Action) {
	if e, ok := a.external(); ok && m.last(e.Name()) {
		m.change.DeleteChain(e.Name())
	}
}

// external describes the intermediate chain that masquerades external clients or separates them from in-cluster
// clients. It returns false if packets go straight to the endpoints.
func (a Action) external() (External, bool) {
	e := External{a.Pool, a.InternalPool, a.Masquerade, a.Published}
	return e, a.InternalPool != "" || a.Masquerade && a.Pool != ""
}

// chain returns the name of the chain for the frontend's packets, or "" if it has no endpoints.
func (a Action) chain() string {
	if e, ok := a.external(); ok {
		return e.Name()
	}
	return a.Pool
}

// External specifies how external clients' packets are dispatched to a Service's endpoints; see Action.
type External struct {
	Pool, InternalPool    string
	Masquerade, Published bool
}

// Name returns the chain's name, a hash of its contents.
func (e External) Name() string {
	return "ext-" + nft.Hash(e.Pool, e.InternalPool, e.Masquerade, e.Published)
}
