package podnet

import "net/netip"

// ipam allocates pod addresses round-robin. A released address is reused as late as possible, so that clients of a
// deleted pod do not reach a different pod.
type ipam struct {
	pod  netip.Prefix
	last netip.Addr
	used map[netip.Addr]bool
}

func newIPAM(r netip.Prefix) *ipam {
	own := nodeAddr(r)
	return &ipam{pod: r.Masked(), last: own, used: map[netip.Addr]bool{own: true}}
}

func (p *ipam) markUsed(a netip.Addr) {
	p.used[a] = true
	if a.Compare(p.last) > 0 && p.pod.Contains(a) {
		p.last = a
	}
}

func (p *ipam) release(a netip.Addr) { delete(p.used, a) }

// allocate returns the first free address after the last allocated one.
func (p *ipam) allocate() (netip.Addr, bool) {
	for a := p.successor(p.last); ; a = p.successor(a) {
		if !p.used[a] {
			p.used[a], p.last = true, a
			return a, true
		}
		if a == p.last {
			return netip.Addr{}, false // wrapped around: the range is full
		}
	}
}

// successor returns the next address, wrapping around before the broadcast address.
func (p *ipam) successor(a netip.Addr) netip.Addr {
	if a = a.Next(); p.pod.Contains(a.Next()) {
		return a
	}
	return nodeAddr(p.pod)
}
