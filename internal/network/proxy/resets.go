package proxy

import (
	"maps"
	"net/netip"
	"time"

	"github.com/google/nftables"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"github.com/proa-project/proa/internal/kube/standing"
	"github.com/proa-project/proa/internal/network/conntrack"
	"github.com/proa-project/proa/internal/network/nft"
)

const (
	// While a node is silent, each change of a Service is a reason to scan the host's connections again. The scans are at
	// least sweepPause apart, and sweepPace times as long as they take.
	sweepPause = 500 * time.Millisecond
	sweepPace  = 20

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
	timer      *time.Timer // triggers a sync
}

func newResets(sync func()) resets {
	r := resets{nodeOf: map[netip.Addr]string{}, apiServers: map[netip.AddrPort]time.Time{}, timer: time.AfterFunc(time.Hour, sync)}
	r.timer.Stop()
	return r
}

// losses decides which flows are ended.
type losses struct {
	standings standing.Table
	nodeOf    map[netip.Addr]string
	// replaced has the silent endpoints. The value is true if all their Services have others.
	replaced    map[socket]bool
	departedAPI map[netip.AddrPort]bool
}

// ends reports whether a flow leads to a silent node in vain. One that has no alternative survives a short outage.
func (l losses) ends(m *model, f conntrack.Flow) bool {
	if !f.IsTranslated() { // as from an Ingress controller
		return f.TCP && f.From.Port() >= firstClientPort && l.replaced[socket{f.To, true}]
	}
	isSilent := l.standings.Of(l.nodeOf[f.Answer.Addr()], f.Answer.Addr()) == standing.Silent
	if !isSilent && !l.departedAPI[f.Answer] {
		return false
	}

	at, found := frontendOf(m.family, f, m.claims)
	if !found {
		return false
	}
	owner := m.claims[at][0]
	hasOthers := owner.action.chain() != "" && !m.services[owner.service].Stranded[at]
	return hasOthers && (isSilent || owner.service == apiService)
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

	// A CNI plugin may have given a lost pod's address to another node.
	for _, o := range p.slices.List() {
		for _, e := range o.(*discovery.EndpointSlice).Endpoints {
			if one, ok := endpointAt(&e, 0); ok && one.node != "" {
				delete(l.nodeOf, one.at.Addr())
			}
		}
	}
	services := map[string]bool{}
	for _, key := range p.servicesOn(l.standings) {
		if !services[key] {
			services[key] = true
			l.addService(p.slicesOf(key))
		}
	}
	return l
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
