package proxy

import "net/netip"

// SetPods replaces the cluster CIDRs.
func (p *Proxy) SetPods(pods []netip.Prefix) {
	p.mu.Lock()
	p.newPods, p.hostsChanged = pods, true
	p.mu.Unlock()
	p.notify()
}

// setPods updates the pod CIDRs, and rebuilds the chains that use them to distinguish pods from external clients.
func (m *model) setPods(pods []netip.Prefix) {
	m.pods = m.family.Only(pods)
	m.addNATChains()
	for _, a := range m.actions {
		if e, ok := a.external(); ok {
			m.change.PutChain(m.externalChain(e))
		}
	}
}
