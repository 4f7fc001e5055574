package proxy

import (
	"maps"
	"net/netip"
	"time"

	"github.com/google/nftables"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/standing"
	"github.com/proa-project/proa/internal/network/conntrack"
	"github.com/proa-project/proa/internal/network/nft"
)

const (
	// While a node is silent, each change of a Service is a reason to scan the host's connections again. The scans are at
	// least sweepPause apart, and sweepPace times as long as they take.
	sweepPause = 500 * time.Millisecond
	sweepPace  = 20

	// Open connections outlast a silence of up to openGrace, such as a VM's live migration.
	openGrace = 2 * time.Second

	// An API server that has left the Service "kubernetes" has apiGrace to finish its requests. Its remaining connections
	// are reset, because a server that hangs would keep its watches open. It is forgotten after apiMemory.
	apiGrace  = 5 * time.Second
	apiMemory = 2 * apiGrace

	// firstClientPort separates clients' connections from the probes of package liveness.
	firstClientPort = 1024
)

// socket is where an endpoint listens.
type socket struct {
	at  netip.AddrPort
	tcp bool
}

// resets has the state for ending the connections to lost endpoints.
type resets struct {
	// nodeOf has the addresses of the silent nodes' endpoints, including those that have since left their EndpointSlices.
	nodeOf map[netip.Addr]string
	// apiServers has the endpoints of the Service "kubernetes", with the time at which they left it, or zero.
	apiServers map[netip.AddrPort]time.Time
	due        bool
	notBefore  time.Time
	swept      time.Time
	timer      *time.Timer // triggers a sync after notBefore
	graceTimer *time.Timer // triggers one at the end of a node's openGrace
}

func newResets(sync func()) resets {
	r := resets{nodeOf: map[netip.Addr]string{}, apiServers: map[netip.AddrPort]time.Time{}, timer: time.AfterFunc(time.Hour, sync)}
	r.timer.Stop()
	r.graceTimer = time.AfterFunc(time.Hour, sync)
	r.graceTimer.Stop()
	return r
}

// losses decides which flows are ended.
type losses struct {
	standings standing.Table
	// overdue has the silent nodes whose openGrace has ended.
	overdue standing.Table
	nodeOf  map[netip.Addr]string
	// replaced has the silent endpoints. The value is true if all their Services have others.
	replaced    map[socket]bool
	departedAPI map[netip.AddrPort]bool
}

// ends reports whether a flow leads to a silent node in vain. One that has no alternative survives a short outage.
func (l losses) ends(m *model, f conntrack.Flow) bool {
	addr := f.Answer.Addr()
	isSilent := l.standings.Of(l.nodeOf[addr], addr) == standing.Silent
	isLost := isSilent && (!f.Open || l.overdue.Of(l.nodeOf[addr], addr) == standing.Silent)
	if !f.IsTranslated() { // as from an Ingress controller
		return isLost && f.TCP && f.From.Port() >= firstClientPort && l.replaced[socket{f.To, true}]
	}
	if !isSilent && !l.departedAPI[f.Answer] {
		return false
	}

	at, found := frontendOf(m.family, f, m.claims)
	if !found {
		return false
	}
	owner := m.claims[at][0]
	hasOthers := owner.action.chain() != "" && !m.services[owner.service].Stranded[at]
	return hasOthers && (isLost || owner.service == apiService) // an Ingress controller needs its watch at once
}

// nextGraceEnd returns the first time after t at which a silent node's openGrace ends.
func nextGraceEnd(nodes standing.Table, t time.Time) (next time.Time, found bool) {
	for _, e := range nodes {
		if end := e.SilentSince.Add(openGrace); e.Standing == standing.Silent && end.After(t) && (!found || end.Before(next)) {
			next = end
			found = true
		}
	}
	return next, found
}

// addService records a Service's endpoints on silent nodes.
func (l losses) addService(all []*discovery.EndpointSlice) {
	for key, ports := range indexByPort(all) {
		found := endpointsOf(ports)
		// The clients of a headless Service have chosen their pod.
		hasOthers := found.anyResponds(l.standings) && !isHeadless(ports[0].slice)
		for _, e := range found {
			if e.standingIn(l.standings) != standing.Silent {
				continue
			}
			if e.node != "" {
				l.nodeOf[e.at.Addr()] = e.node
			}
			at := socket{e.at, key.protocol == v1.ProtocolTCP}
			soFar, seen := l.replaced[at]
			l.replaced[at] = hasOthers && (soFar || !seen)
		}
	}
}

// prepareResets runs before the rules are applied, and adds the chains that sweep needs.
func (p *Proxy) prepareResets(changed bool, now time.Time) {
	r := &p.resets
	if p.config.Replaced {
		r.due = false
		return
	}

	current := map[netip.AddrPort]bool{}
	for _, ports := range indexByPort(p.slicesOf(apiService)) {
		for _, e := range endpointsOf(ports) {
			current[e.at] = true
			r.apiServers[e.at] = time.Time{}
		}
	}
	for at, left := range r.apiServers {
		if left.IsZero() && !current[at] {
			r.apiServers[at] = now
			time.AfterFunc(apiGrace, p.notify)
			time.AfterFunc(apiMemory, p.notify)
		}
	}

	if end, found := nextGraceEnd(p.node.Standings, r.swept); found && !now.Before(end) {
		changed = true
	}
	if end, found := nextGraceEnd(p.node.Standings, now); found {
		r.graceTimer.Reset(end.Sub(now))
	}

	anySilent := p.node.Standings.Has(standing.Silent)
	anyDeparted := len(r.departedAPI(now)) > 0
	r.due = anySilent && (r.due || changed) || anyDeparted
	if !anySilent {
		clear(r.nodeOf)
	}
	for _, m := range p.models {
		m.setResetChains(anySilent || anyDeparted)
	}
}

func (r *resets) departedAPI(now time.Time) map[netip.AddrPort]bool {
	departed := map[netip.AddrPort]bool{}
	for at, left := range r.apiServers {
		if !left.IsZero() && now.Sub(left) >= apiGrace {
			departed[at] = true
		}
	}
	return departed
}

// sweep ends the flows to lost endpoints. It runs after the rules are applied, so that the clients reach others.
func (p *Proxy) sweep(now time.Time) {
	r := &p.resets
	if !r.due {
		return
	}
	if now.Before(r.notBefore) {
		r.timer.Reset(r.notBefore.Sub(now))
		return
	}

	began := time.Now()
	l := p.findLosses(now)
	for _, m := range p.models {
		if err := conntrack.End(m.family == nft.IPv6, func(f conntrack.Flow) bool { return l.ends(m, f) }); err != nil {
			p.config.Log.Warn("Failed to reset the connections to lost endpoints", "err", err)
		}
	}
	r.due = false
	r.swept = now
	r.notBefore = time.Now().Add(max(sweepPause, sweepPace*time.Since(began)))

	maps.DeleteFunc(r.apiServers, func(_ netip.AddrPort, left time.Time) bool {
		isForgotten := !left.IsZero() && now.Sub(left) >= apiMemory
		if isForgotten {
			r.timer.Reset(sweepPause) // to remove the chains
		}
		return isForgotten
	})
}

func (p *Proxy) findLosses(now time.Time) losses {
	l := losses{standings: p.node.Standings, nodeOf: p.resets.nodeOf, replaced: map[socket]bool{}, departedAPI: p.resets.departedAPI(now)}
	l.overdue = maps.Clone(l.standings)
	maps.DeleteFunc(l.overdue, func(_ string, e standing.Entry) bool { return now.Before(e.SilentSince.Add(openGrace)) })

	services := map[string]bool{}
	for _, key := range p.servicesOn(l.standings) {
		if !services[key] {
			services[key] = true
			l.addService(p.slicesOf(key))
		}
	}

	// A CNI plugin may have given a lost pod's address to another node, and a node can claim any address for its pods.
	for _, addr := range p.livingAddresses() {
		delete(l.nodeOf, addr)
	}
	return l
}

// livingAddresses returns the addresses of the nodes that are not silent, and of their endpoints.
func (p *Proxy) livingAddresses() (addrs []netip.Addr) {
	responds := func(node string) bool { return node != "" && p.node.Standings[node].Standing != standing.Silent }
	for _, o := range p.slices.List() {
		for _, e := range o.(*discovery.EndpointSlice).Endpoints {
			if one, ok := endpointAt(&e, 0); ok && responds(one.node) {
				addrs = append(addrs, one.at.Addr())
			}
		}
	}

	nodes, _ := p.nodes.List(labels.Everything()) // an in-memory lister never fails
	for _, n := range nodes {
		if responds(n.Name) {
			addrs = append(addrs, nodemeta.ClusterAddresses(n)...)
			addrs = append(addrs, nodemeta.Addresses(n, v1.NodeInternalIP)...)
			addrs = append(addrs, nodemeta.Addresses(n, v1.NodeExternalIP)...)
		}
	}
	return addrs
}

// resetHooks are the base chains with conntrack.ResetRule. They cost every packet, so they exist only while needed.
var resetHooks = map[string]*nftables.ChainHook{"reset_forward": nftables.ChainHookForward, "reset_output": nftables.ChainHookOutput}

func (m *model) setResetChains(wanted bool) {
	if wanted == m.resetting {
		return
	}
	m.resetting = wanted
	for name, hook := range resetHooks {
		if wanted {
			// The priority precedes all firewalls, and the copies of their chains.
			m.base(name, nftables.ChainTypeFilter, hook, *nftables.ChainPriorityConntrack+10, []nft.Rule{conntrack.ResetRule()})
		} else {
			m.change.DeleteChain(name)
		}
	}
}
