package firewall

import (
	"fmt"
	"slices"
	"strings"

	"github.com/google/nftables"
)

// RejectsTranslated reports whether the table is that of a firewalld with StrictForwardPorts=yes, which rejects the
// connections that others have translated.
func (t Table) RejectsTranslated() bool {
	return t.ID.Name == FirewalldTable && t.Chains["filter_INPUT_dnat"] != nil
}

var strictForwardPorts = Judgement{
	Firewall: "firewalld",
	Reason:   "it has StrictForwardPorts=yes",
	Remedy:   "sed -i 's/^StrictForwardPorts=.*/StrictForwardPorts=no/' /etc/firewalld/firewalld.conf && firewall-cmd --reload",
}

// remedy returns the name of the firewall with the base chain c, and the commands that open a port in it. ufw and
// firewalld add a rule to the end of a certain chain, so the attempt must have passed that one.
func (t Table) remedy(c *Chain, at Attempt, passed []string) (firewall, commands string) {
	protocol, number := strings.ToLower(at.Protocol), at.To.Port()
	isUFW := func(chain string) bool { return chain == "ufw-user-input" || chain == "ufw6-user-input" }

	switch {
	case t.Chains["ufw-user-input"] != nil || t.Chains["ufw6-user-input"] != nil:
		if protocol == "sctp" || !slices.ContainsFunc(passed, isUFW) {
			return "ufw", ""
		}
		return "ufw", fmt.Sprintf("ufw allow %d/%s", number, protocol)

	case t.ID.Name == FirewalldTable:
		zone := zoneOf(passed)
		if zone == "" {
			return "firewalld", ""
		}
		// A reload would apply the permanent rule too, but discard the administrator's other runtime settings.
		add := fmt.Sprintf("firewall-cmd --zone=%s --add-port=%d/%s", zone, number, protocol)
		return "firewalld", add + " && " + add + " --permanent"

	case t.ID.Name == "filter" && c.Name == "INPUT" && t.ID.Family != nftables.TableFamilyINet:
		if protocol == "sctp" { // the model does not know that match's ports
			return t.iptables(), ""
		}
		return t.iptables(), fmt.Sprintf("%s -I INPUT -p %s --dport %d -j ACCEPT", t.iptables(), protocol, number)
	}
	chain := fmt.Sprintf("%s %s", t.ID, c.Name)
	return chain, fmt.Sprintf("nft insert rule %s %s dport %d accept", chain, protocol, number)
}

// zoneOf returns the zone of firewalld whose allowed ports are in one of the chains, or "".
func zoneOf(chains []string) string {
	for _, name := range chains {
		rest, isInput := strings.CutPrefix(name, "filter_IN_")
		zone, allows := strings.CutSuffix(rest, "_allow")
		if isInput && allows && !strings.HasPrefix(zone, "policy_") {
			return zone
		}
	}
	return ""
}

// iptables returns the command that edits a table of iptables.
func (t Table) iptables() string {
	command := "iptables"
	if t.ID.Family == nftables.TableFamilyIPv6 {
		command = "ip6tables"
	}
	if t.legacy {
		command += "-legacy"
	}
	return command
}

// describe names a rule as `nft --handle list ruleset` or `iptables-legacy -L --line-numbers` shows it.
func (t Table) describe(p place) string {
	if t.legacy {
		return fmt.Sprintf("rule %d of the chain %s in %s", p.handle, p.chain, t.iptables())
	}
	return fmt.Sprintf("the rule with handle %d of the chain %s %s", p.handle, t.ID, p.chain)
}
