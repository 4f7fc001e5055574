package firewall

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/nft"
)

// Attempt is a new connection from another host, whose address is unknown.
type Attempt struct {
	Link      string
	LinkIndex int
	To        netip.AddrPort
	Protocol  string // TCP, UDP or SCTP
	// Published is set if the cluster's marks spare it the firewalls' defaults.
	Published bool
	// Socket is set if it is not translated. It then passes the real input chains, rather than the table of Bans.
	Socket bool
}

// Judgement is what the host's firewalls do with an Attempt. The zero value means that they let some source through.
type Judgement struct {
	// Firewall is the name of the one that drops it from every source, if any.
	Firewall string
	// Remedy has the commands that open its port, joined by " && ". It is empty if we know none that would work.
	Remedy string
	// Reason is a clause that names the responsible rule or setting, unless that is the firewall's default. Without a
	// Firewall, it names a rule that we cannot evaluate, and that may drop the attempt.
	Reason string
}

// Judge predicts the fate of an attempt. The tables must come from Lists.Inputs.
func Judge(tables []Table, at Attempt) (result Judgement) {
	for _, t := range tables {
		if t.RejectsTranslated() && !at.Socket {
			return strictForwardPorts
		}
		for _, c := range t.inputChains(nft.FamilyOf(at.To.Addr())) {
			j := t.judge(c, at)
			if j.Firewall != "" {
				return j
			}
			if result.Reason == "" {
				result = j
			}
		}
	}
	return result
}

func (t Table) judge(c *Chain, at Attempt) (j Judgement) {
	at.Published = at.Published && (!at.Socket || t.opened)
	worst := &tracer{table: t, attempt: at}
	best := &tracer{table: t, attempt: at, hopeful: true}
	admitted := worst.admits(c)

	inDoubt := worst.doubt != (place{}) && best.admits(c)
	if inDoubt {
		j.Reason = "proa cannot evaluate " + t.describe(worst.doubt)
	}
	if admitted || (inDoubt && at.Socket) {
		return j
	}

	j.Firewall, j.Remedy = t.remedy(c, at, worst.passed)
	if j.Remedy == "" && j.Reason == "" && worst.dropped != (place{}) {
		j.Reason = t.describe(worst.dropped) + " drops it"
	}
	return j
}

// place identifies a rule.
type place struct {
	chain  string
	handle uint64
}

// outcome has what a chain does with the attempt of at least one source. It drops those of all others.
type outcome struct{ accepts, returns bool }

type visit struct {
	chain    *Chain
	path     path
	bySource bool // only some sources get here
}

// tracer follows an attempt through a base chain.
type tracer struct {
	table   Table
	attempt Attempt
	// hopeful assumes that each rule that we cannot evaluate turns out in the attempt's favour, instead of failing closed.
	hopeful bool

	known   map[visit]outcome
	guessed place    // the latest rule that we could not evaluate, and that could have decided
	doubt   place    // the value of guessed at the latest drop
	dropped place    // the latest rule that has dropped the attempt
	passed  []string // the chains whose end it reaches, whatever its source
}

// admits reports whether a base chain lets some source through.
func (t *tracer) admits(c *Chain) bool {
	t.known = map[visit]outcome{}
	fate := t.trace(visit{chain: c})
	if fate.returns && c.PolicyDrop && !t.attempt.Published {
		t.doubt = t.guessed
		return fate.accepts
	}
	return fate.accepts || fate.returns
}

func (t *tracer) trace(v visit) (result outcome) {
	if known, ok := t.known[v]; ok {
		return known
	}
	defer func() { t.known[v] = result }()

	for _, r := range v.chain.rules {
		if !r.matchesNew() || slices.ContainsFunc(r.matches, t.attempt.fails) {
			continue
		}
		e := t.effectOf(v, r)
		if e.verdict == proceed {
			continue
		}

		fate := outcome{accepts: e.verdict == accept, returns: e.verdict == back}
		switch e.verdict {
		case jump, goTo:
			fate = t.trace(visit{e.target, e.path, v.bySource || r.names(source)})
		case drop, zoneDefault:
			t.dropped = place{v.chain.Name, r.handle}
			t.doubt = t.guessed
		}
		result.accepts = result.accepts || fate.accepts
		result.returns = result.returns || (fate.returns && e.verdict != jump)

		someContinue := r.names(source) || (t.hopeful && r.isUnknown()) || (e.verdict == jump && fate.returns)
		if !someContinue {
			return result
		}
	}

	if !v.bySource && !v.path.unsure {
		t.passed = append(t.passed, v.chain.Name)
	}
	result.returns = true
	return result
}

// effectOf returns the effect of a rule whose modelled conditions the attempt can meet.
func (t *tracer) effectOf(v visit, r rule) effect {
	literal := t.table.literalEffect(r, v.path)
	e := t.table.effectOf(v.chain, r, v.path)
	if t.hopeful {
		e = literal
	}

	if e.isDefault && t.attempt.Published {
		if e.endsZone() {
			return effect{verdict: accept}
		}
		return effect{}
	}
	if t.hopeful && r.verdict == handOver {
		return effect{verdict: accept}
	}

	decides := literal.verdict != proceed && (literal.verdict != jump || t.table.reaches(r.target, accept, drop, handOver))
	if r.isUnknown() && decides {
		t.guessed = place{v.chain.Name, r.handle}
	}
	return e
}

// fails reports whether the attempt cannot meet a condition, whichever other host it comes from.
func (at Attempt) fails(m match) bool {
	var value []byte
	switch m.field {
	case rate:
		return false
	case source:
		isRemote := func(s span) bool {
			first, _ := netip.AddrFromSlice(s.first)
			last, _ := netip.AddrFromSlice(s.last)
			return !first.IsLoopback() || !last.IsLoopback()
		}
		return !m.negated && !slices.ContainsFunc(m.spans, isRemote)
	case family:
		value = []byte{byte(nft.FamilyOf(at.To.Addr()).Table)}
	case destination:
		value = at.To.Addr().AsSlice()
	case protocol:
		value = []byte{legacyProtocols[strings.ToLower(at.Protocol)]}
	case port:
		value = binary.BigEndian.AppendUint16(nil, at.To.Port())
	case inName:
		value = append([]byte(at.Link), make([]byte, unix.IFNAMSIZ)...)
	case inIndex:
		value = binary.NativeEndian.AppendUint32(nil, uint32(at.LinkIndex))
	}
	return contains(m.spans, value) == m.negated
}
