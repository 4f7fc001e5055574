package floating

import (
	"bytes"
	"net/netip"
	"time"
)

const (
	// tick is the time between two steps. Silence is counted in steps, so that a starved server does not blame others.
	tick = 100 * time.Millisecond
	// probePause is the time between two probes of an address that responds.
	probePause = 300 * time.Millisecond
	// silentSteps is the number of unanswered probes after which the address is free. With 10 % loss in each direction,
	// that many fail in a row once in 16 million times.
	silentSteps = 10
	// rankSteps is the head start of a server over the next best one.
	rankSteps = 5

	// patience is how long the address stays on a server whose API is down. It covers a restart.
	patience = 20 * time.Second
	// overlap is how long a successor tolerates its predecessor's responses, and that one accepts connections.
	overlap = 2 * time.Second
	// defenseDelay keeps a holder from announcing itself while another process of its host hands the address over.
	defenseDelay = 500 * time.Millisecond
	// defenseLimit is how long a holder waits for a rival to yield.
	defenseLimit = 3 * time.Second

	// After a change, the holder announces itself every burstPause for burstLength, which outlasts a partitioned
	// predecessor. Later announcements are for clients that have missed those.
	burstPause, burstLength, announcePause = 200 * time.Millisecond, 5 * time.Second, 10 * time.Second

	// The relay to a predecessor ends relayAfterReport after its last report, or after relayLimit if its proa hangs.
	relayAfterReport, relayLimit = 5 * time.Second, 10 * time.Minute
)

// Fitness is how well a server can serve the address. Lower values are better. They are sent to other releases.
type Fitness int

const (
	// Serving means that the API server and the node work.
	Serving Fitness = iota + 1
	// Waiting means that the server is starting, or lacks quorum.
	Waiting
	// CutOff means that the other hosts do not respond to IP packets.
	CutOff
	// Standby may keep the address, but not take it.
	Standby
	// Stopping gives the address to any server that can take it.
	Stopping
)

func (f Fitness) canTake() bool { return Serving <= f && f < Standby }

// mac is an Ethernet address. The zero value means none.
type mac [6]byte

// response is an ARP packet or a neighbor advertisement of another host.
type response struct {
	addr netip.Addr
	mac  mac
}

// observation is the input of a step.
type observation struct {
	now     time.Time
	own     netip.Addr // this host's permanent address on the link
	mac     mac
	servers []netip.Addr // the other servers on the link
	fitness Fitness
	held    bool // the kernel has the address
	// These have arrived since the previous step.
	responses []response
	reports   []report
}

// actions is the output of a step, in the order in which it must be carried out.
type actions struct {
	rules         rules
	take, release bool
	announce      bool
	probes        []netip.Addr
	report        *report
}

// decider is the memory of one process. It uses no clock and does no I/O.
type decider struct {
	address netip.Addr
	peers   peers

	holder mac       // the other host that responded last
	heard  time.Time // when it did
	probed time.Time
	vacant int // steps in a row in which this server could have taken the address

	// belonged is set once the server has held the address, or has had peers. Until then, whoever responds is not
	// of this cluster, and foreign is set. This may be the restored backup of a cluster that still runs.
	belonged, foreign bool
	// accounted is when the address was last free or on a server of this cluster, or else the first step.
	accounted time.Time

	served      time.Time // when the server was last Serving, or else the first step
	took        time.Time
	offered     time.Time // when the server was last leaving
	openUntil   time.Time
	predecessor mac // if it has asked for the handover
	relay       netip.Addr
	relayUntil  time.Time
	rivalSince  time.Time
	burstBegan  time.Time
	announced   time.Time
	reported    time.Time
	leaving     bool
}

func newDecider(address netip.Addr) *decider {
	return &decider{address: address, peers: newPeers()}
}

// step must be called once per tick.
func (d *decider) step(o observation) (a actions) {
	d.peers.observe(o)
	if o.fitness == Serving || d.served.IsZero() {
		d.served = o.now
	}
	d.belonged = d.belonged || o.held || len(o.servers) > 0
	direct, other := d.listen(o)
	if d.accounted.IsZero() || o.held || o.now.Sub(d.heard) > silentSteps*tick || d.peers.includeHolder(d.holder) {
		d.accounted = o.now
	}

	fitness := o.fitness
	if fitness.canTake() && (d.foreign || d.peers.inMinority()) {
		fitness = Standby
	}
	wasLeaving := d.leaving
	d.leaving = o.held && d.shouldLeave(o)
	if d.leaving {
		d.offered = o.now
	}
	searching := !o.held && (o.now.Sub(d.heard) >= probePause || d.peers.isLeaving(d.holder, o.now))

	if o.held {
		a.release = d.shouldRelease(o, other)
	} else {
		a.take = d.shouldTake(o, fitness, searching)
	}
	if a.take {
		d.take(o.now)
	}
	holding := a.take || (o.held && !a.release)
	d.leaving = d.leaving && holding

	a.rules = d.rules(o, holding)
	a.announce = holding && !d.leaving && d.isAnnouncementDue(o.now)
	a.probes = d.peers.due(o.now, searching)
	if d.vacant > 0 || o.now.Sub(later(d.heard, d.probed)) >= probePause {
		d.probed = o.now
		a.probes = append(a.probes, d.address)
	}

	hasNews := direct != mac{} || d.leaving || wasLeaving
	if (hasNews || o.now.Sub(d.reported) >= reportPause) && (len(o.servers) > 0 || len(d.peers.reports) > 0) {
		d.reported = o.now
		a.report = &report{From: o.own, MAC: o.mac, Fitness: fitness, Holds: holding, Leaving: d.leaving, Heard: direct}
	}
	return a
}

// listen notes which other hosts have the address. It returns one that has responded to this host, and one that has
// responded to any server. The latter keeps two servers that cannot reach each other from both holding the address.
func (d *decider) listen(o observation) (direct, other mac) {
	var holders []mac
	for _, r := range o.reports {
		holders = append(holders, r.Heard)
	}
	for _, r := range o.responses {
		if r.addr == d.address {
			direct = r.mac
			holders = append(holders, r.mac)
		}
	}

	for _, holder := range holders {
		if holder == (mac{}) || holder == o.mac {
			continue
		}
		other = holder
		if d.peers.isLeaving(holder, o.now) && d.holder != (mac{}) {
			continue
		}
		if o.now.Sub(d.heard) > silentSteps*tick || !o.held {
			d.rivalSince = o.now
		}
		d.holder = holder
		d.heard = o.now
		d.vacant = 0
		d.foreign = d.foreign || !d.belonged
	}
	return direct, other
}

// isOnStranger reports whether a machine outside the cluster has the address. Clients must not be sent there: the
// original of a restored cluster would accept their credentials.
func (d *decider) isOnStranger(now time.Time) bool { return now.Sub(d.accounted) > overlap }

// shouldLeave reports whether the holder asks for a successor. It keeps the address until that one has it.
func (d *decider) shouldLeave(o observation) bool {
	best := d.peers.bestFitness()
	if o.fitness == Stopping {
		return best.canTake()
	}
	return best == Serving && (o.fitness == CutOff || o.now.Sub(d.served) > patience)
}

// shouldRelease decides for the holder. rival is another host that has just responded, if any.
func (d *decider) shouldRelease(o observation, rival mac) bool {
	d.vacant = 0
	isHandover := rival == d.predecessor && o.now.Sub(d.took) < overlap
	switch dispute := o.now.Sub(d.rivalSince); {
	case d.peers.inMinority():
		return true
	case o.now.Sub(d.offered) < burstLength && d.peers.lacksMajority():
		return true // the other half may have accepted the offer
	case rival == mac{} || isHandover:
		return false
	case d.peers.isLeaving(rival, o.now):
		return false
	case d.leaving || bytes.Compare(rival[:], o.mac[:]) < 0 || dispute > defenseLimit:
		return true
	case dispute >= defenseDelay:
		d.burstBegan = o.now
	}
	return false
}

// shouldTake decides for a server without the address.
func (d *decider) shouldTake(o observation, fitness Fitness, searching bool) bool {
	// Silence means something only while this server's own packets get through.
	if !searching || !fitness.canTake() || !d.peers.reachesMajority(o.now) {
		d.vacant = 0
		return false
	}

	d.vacant++
	wait := rankSteps * d.peers.rank(fitness, o.own)
	if !d.peers.isLeaving(d.holder, o.now) {
		wait += silentSteps
	}
	return d.vacant > wait
}

func (d *decider) take(now time.Time) {
	d.vacant = 0
	d.took = now
	d.rivalSince = now
	d.burstBegan = now
	d.announced = time.Time{}
	d.predecessor = mac{}
	if d.peers.isLeaving(d.holder, now) {
		d.predecessor = d.holder
	}
	d.relay = d.peers.reachable(d.holder, now)
	d.relayUntil = now.Add(relayLimit)
}

func (d *decider) isAnnouncementDue(now time.Time) bool {
	pause := announcePause
	if now.Sub(d.burstBegan) < burstLength {
		pause = burstPause
	}
	if now.Sub(d.announced) < pause {
		return false
	}
	d.announced = now
	return true
}

func (d *decider) rules(o observation, holding bool) rules {
	if holding {
		d.openUntil = o.now.Add(overlap)
	}
	for _, r := range o.reports {
		if r.From == d.relay {
			d.relayUntil = o.now.Add(relayAfterReport)
		}
	}
	if !holding || o.now.After(d.relayUntil) || d.peers.isSilent(d.relay) {
		d.relay = netip.Addr{}
	}
	return rules{open: o.now.Before(d.openUntil) && !d.peers.inMinority(), relay: d.relay}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
