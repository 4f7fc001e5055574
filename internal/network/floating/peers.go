package floating

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

const (
	// peerPause is the time between two probes of another server, unless there is a reason for haste.
	peerPause = time.Second
	// silentProbes is the number of unanswered probes after which a server counts as unreachable.
	silentProbes = 8
	// recent is the age up to which a response shows that packets get through. It is less than silentSteps ticks, so a
	// server that loses its own link never takes the address.
	recent = 700 * time.Millisecond

	reportPause    = 500 * time.Millisecond
	reportLifetime = 3 * reportPause
	// maxReports bounds the memory for reports, which any host on the link can send.
	maxReports = 64
)

// report is what a server broadcasts on the link, as JSON.
type report struct {
	Cluster string     `json:"cluster"`
	Address netip.Addr `json:"address"`

	From    netip.Addr `json:"from"`
	MAC     mac        `json:"mac"`
	Fitness Fitness    `json:"fitness"`
	Holds   bool       `json:"holds,omitempty"`
	Leaving bool       `json:"leaving,omitempty"` // the sender holds the address, and asks for a successor
	Heard   mac        `json:"heard,omitzero"`    // the host that has just responded to the sender at the address

	received time.Time
}

// peer is the kernel of another server, which responds whatever its proa does.
type peer struct {
	mac               mac
	probed, responded time.Time
	unanswered        int
}

// peers is what a server knows about the others.
type peers struct {
	kernels map[netip.Addr]*peer
	// reports may include that of a server that has just been removed, and still has to hand the address over.
	reports map[netip.Addr]report
}

func newPeers() peers {
	return peers{kernels: map[netip.Addr]*peer{}, reports: map[netip.Addr]report{}}
}

func (p peers) observe(o observation) {
	maps.DeleteFunc(p.kernels, func(addr netip.Addr, _ *peer) bool { return !slices.Contains(o.servers, addr) })
	for _, addr := range o.servers {
		if p.kernels[addr] == nil {
			p.kernels[addr] = &peer{}
		}
	}
	for _, r := range o.responses {
		if kernel := p.kernels[r.addr]; kernel != nil {
			*kernel = peer{mac: r.mac, probed: kernel.probed, responded: o.now}
		}
	}

	maps.DeleteFunc(p.reports, func(_ netip.Addr, r report) bool { return o.now.Sub(r.received) > reportLifetime })
	for _, r := range o.reports {
		if r.From != o.own && (len(p.reports) < maxReports || p.kernels[r.From] != nil) {
			r.received = o.now
			p.reports[r.From] = r
		}
	}
}

// due returns the servers to probe now, and counts those probes.
func (p peers) due(now time.Time, haste bool) (addrs []netip.Addr) {
	for addr, kernel := range p.kernels {
		pause := peerPause
		if (haste || kernel.unanswered > 0) && !p.isSilent(addr) {
			pause = probePause
		}
		if now.Sub(kernel.probed) >= pause {
			kernel.probed = now
			kernel.unanswered++
			addrs = append(addrs, addr)
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return addrs
}

func (p peers) isSilent(addr netip.Addr) bool {
	kernel := p.kernels[addr]
	return kernel != nil && kernel.unanswered > silentProbes
}

// inMinority reports whether more than half of the servers are silent. With exactly half, neither this nor
// reachesMajority holds on either side of a partition, so the address stays where it is.
func (p peers) inMinority() bool { return 2*p.silent() > len(p.kernels)+1 }

// lacksMajority reports whether at least half of the servers are silent.
func (p peers) lacksMajority() bool { return 2*p.silent() >= len(p.kernels)+1 }

func (p peers) silent() (silent int) {
	for addr := range p.kernels {
		if p.isSilent(addr) {
			silent++
		}
	}
	return silent
}

// reachesMajority reports whether more than half of the servers, this one included, have just responded.
func (p peers) reachesMajority(now time.Time) bool {
	reached := 1
	for _, kernel := range p.kernels {
		if now.Sub(kernel.responded) < recent {
			reached++
		}
	}
	return 2*reached > len(p.kernels)+1
}

// reachable returns the address of the server with the given MAC, if that has just been heard.
func (p peers) reachable(host mac, now time.Time) netip.Addr {
	for addr, kernel := range p.kernels {
		if kernel.mac == host && now.Sub(kernel.responded) < recent {
			return addr
		}
	}
	for addr, r := range p.reports {
		if r.MAC == host && now.Sub(r.received) < recent {
			return addr
		}
	}
	return netip.Addr{}
}

// includeHolder reports whether the host that responds at the address is a server. One with several interfaces may
// respond with another MAC, so its report counts too.
func (p peers) includeHolder(holder mac) bool {
	for addr, kernel := range p.kernels {
		if kernel.mac == holder || p.reports[addr].Holds {
			return true
		}
	}
	return false
}

func (p peers) isLeaving(host mac, now time.Time) bool {
	for _, r := range p.reports {
		if r.MAC == host && r.Leaving && now.Sub(r.received) < recent {
			return true
		}
	}
	return false
}

// bestFitness returns the best fitness that another server reports.
func (p peers) bestFitness() Fitness {
	best := Stopping
	for _, r := range p.reports {
		if r.Fitness.canTake() {
			best = min(best, r.Fitness)
		}
	}
	return best
}

// rank returns the number of servers that may succeed the holder before this one.
func (p peers) rank(fitness Fitness, own netip.Addr) (rank int) {
	for _, r := range p.reports {
		isBetter := r.Fitness < fitness || (r.Fitness == fitness && r.From.Less(own))
		if isBetter && r.Fitness.canTake() && !r.Holds {
			rank++
		}
	}
	return rank
}
