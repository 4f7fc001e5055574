package proxy

import (
	"maps"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/kube/nodemeta"
)

// SetHostAddresses replaces the addresses at which this host serves public load balancers.
func (p *Proxy) SetHostAddresses(addrs []netip.Addr) {
	p.mu.Lock()
	p.hostAddresses = addrs
	p.mu.Unlock()
	p.notify()
}

// Exposure is a frontend at an address that other hosts may reach.
type Exposure struct {
	Frontend
	Published bool // as in Action
}

// Exposed returns the frontends that other hosts may reach, by Service, and whether load balancers are public.
func (p *Proxy) Exposed() (frontends map[string][]Exposure, public bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.exposed), p.public
}

// PublishedSockets returns the ports at which hostNetwork pods stand in for public load balancers.
func (p *Proxy) PublishedSockets() map[ProtocolPort]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	ports := map[ProtocolPort]bool{}
	for _, sockets := range p.published {
		for _, s := range sockets {
			ports[ProtocolPort{s.Protocol, s.At.Port()}] = true
		}
	}
	return ports
}

// updatePublic determines whether load balancers are public.
func (p *Proxy) updatePublic(nodes []*v1.Node) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.public = nodemeta.PublicLoadBalancers(nodes, p.public) && (p.config.Public || !p.config.Server)
	return p.public
}

func (p *Proxy) recordExposed(key string, r Rules) {
	exposed := r.exposed(p.node)
	published := slices.DeleteFunc(slices.Clone(r.HostSockets), func(s HostSocket) bool { return !s.Published })

	p.mu.Lock()
	defer p.mu.Unlock()
	if len(published) == 0 {
		delete(p.published, key)
	} else {
		p.published[key] = published
	}
	if p.exposed[key] = exposed; len(exposed) == 0 {
		delete(p.exposed, key)
	}
}

// exposed returns the frontends that are neither on loopback nor at the cluster's own addresses.
func (r Rules) exposed(node Node) (frontends []Exposure) {
	for at, action := range r.Frontends {
		if !at.Addr.IsLoopback() && !slices.Contains(r.ClusterIPs, at.Addr) && !node.Protected.isPodAddress(at.Addr) {
			frontends = append(frontends, Exposure{at, action.Published})
		}
	}
	return frontends
}
