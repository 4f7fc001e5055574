package firewall

import (
	"reflect"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// path describes the rules on the way to a chain.
type path struct {
	// selective is set if one of them may pick out clients or ports.
	selective bool
	// unsure is set if a packet may really have left the path, because of a rule that we cannot evaluate.
	unsure bool
}

// effect is what a rule does to the packets that meet its modelled conditions.
type effect struct {
	verdict verdict // proceed, accept, drop, zoneDefault, back, jump or goTo
	target  *Chain
	path    path // on which target is entered
	// guessed is set if the rule stands in for one that we cannot evaluate. It then applies to first packets only.
	guessed bool
	// isDefault is set for a drop that picks out neither clients nor ports. Like a chain's policy, it applies to first
	// packets without nft.ExemptMark.
	isDefault bool
}

// endsZone reports whether the packets that a default spares are accepted. Later rules are for other zones.
func (e effect) endsZone() bool { return e.verdict == zoneDefault && !e.guessed && !e.path.unsure }

// effectOf returns the effect of a rule of chain c. Both the copy and the prediction follow it.
//
// It fails closed: a connection passes only if it would pass whether or not the rules that we cannot evaluate match it.
// So such a rule's accept is left out, and its drop applies. After its jump, goto or return, drops still apply, but an
// accept only leaves the chain.
func (t Table) effectOf(c *Chain, r rule, before path) effect {
	e := t.literalEffect(r, before)
	if e.guessed = r.isUnknown(); e.guessed && !r.matchesNew() {
		return effect{}
	}

	switch {
	case e.guessed && e.verdict == accept, e.guessed && e.verdict == back && before.unsure:
		e.verdict = proceed
	case e.guessed && (e.verdict == back || e.verdict == goTo) && !before.unsure:
		// The packet has passed the earlier rules of c, and so it does again.
		e.verdict = goTo
		e.target = c
		e.path = path{selective: before.selective, unsure: true}
	case e.guessed && (e.verdict == jump || e.verdict == goTo):
		e.verdict = jump
		e.path.unsure = true
	case e.verdict == accept && before.unsure:
		e.verdict = back
	}
	return e
}

// literalEffect returns the effect of a rule as if it had only its modelled conditions.
func (t Table) literalEffect(r rule, before path) effect {
	e := effect{verdict: r.verdict, target: t.Chains[r.target], path: before}
	e.path.selective = before.selective || r.names(source, port) || r.opaque || r.tagged
	if r.verdict == handOver {
		e.verdict = drop
	}
	e.isDefault = e.verdict == zoneDefault || (e.verdict == drop && !e.path.selective)

	leadsNowhere := (r.verdict == jump || r.verdict == goTo) && e.target == nil
	onlyQuiet := strings.Contains(r.target, "-skip-to-policy-") // ufw names some ports to keep them out of its log
	if r.isProas() || r.verdict == logOnly || leadsNowhere || onlyQuiet || (e.isDefault && !r.matchesNew()) {
		return effect{}
	}
	return e
}

// isUnknown reports whether we cannot tell what the rule does to a connection.
func (r rule) isUnknown() bool { return r.opaque || r.tagged || r.names(rate) || r.verdict == handOver }

// markZones gives the default reject of firewalld's zones the verdict zoneDefault. Otherwise a zone that grants more to some
// sources, such as "internal", would count as a ban of those sources. The default follows a rule that accepts all ICMP,
// which the zones "drop" and "block" lack. Since firewalld 2.0, that rule ends the chain that the previous rule jumps to.
func (t Table) markZones(rules []rule) []rule {
	if t.ID.Name != FirewalldTable {
		return rules
	}

	rules = slices.DeleteFunc(slices.Clone(rules), func(r rule) bool { return r.isProas() || r.verdict == logOnly })
	for i := 1; i < len(rules); i++ {
		previous, wholeZone := rules[i-1], rules[i].dependsOnlyOn()
		if zone := t.Chains[previous.target]; zone != nil && len(zone.rules) > 0 {
			previous, wholeZone = zone.rules[len(zone.rules)-1], reflect.DeepEqual(previous.matches, rules[i].matches)
		}
		if wholeZone && rules[i].verdict == drop && previous.acceptsAllICMP() {
			rules[i].verdict = zoneDefault
		}
	}
	return rules
}

func (r rule) acceptsAllICMP() bool {
	return r.verdict == accept && reflect.DeepEqual(r.matches, allICMP)
}

var allICMP = []match{{field: protocol, spans: []span{exactly(unix.IPPROTO_ICMP), exactly(unix.IPPROTO_ICMPV6)}}}
