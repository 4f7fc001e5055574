package packetfilter

import (
	"fmt"
	"slices"

	"github.com/google/nftables"

	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter/firewall"
)

// DroppingChains returns the base chains of other firewalls that can drop pod traffic despite our accept rules. Such a
// chain either uses a hook that syncFirewalls does not cover, or runs before packets get nft.AcceptMark.
// If opened is false, we have no accept rules, and every chain that can drop packets is returned.
func DroppingChains(opened bool) ([]string, error) {
	conn, err := nftables.New()
	if err != nil {
		return nil, err
	}
	all, err := conn.ListChains()
	if err != nil {
		return nil, fmt.Errorf("list nftables chains: %w", err)
	}
	ipv6 := slices.ContainsFunc(all, func(c *nftables.Chain) bool {
		return isOurs(c.Table.Name) && c.Table.Family == nftables.TableFamilyIPv6
	})
	isSuspect := func(t nft.TableID, c *firewall.Chain) bool {
		otherFamily := t.Family == nftables.TableFamilyARP || (t.Family == nftables.TableFamilyIPv6 && !ipv6)
		accepts := opened && c.Filters() && c.Hook.Priority > markPriority(c.Hook.Number) && seesPods(t, ipv6)
		return c.Hook != nil && !isOurs(t.Name) && !otherFamily && !accepts
	}
	tables, err := firewall.Read(0, isSuspect)

	var found []string
	for _, t := range tables {
		for _, c := range t.Chains {
			if isSuspect(t.ID, c) && t.CanDrop(c) {
				found = append(found, fmt.Sprintf("%s %s", t.ID, c.Name))
			}
		}
	}
	slices.Sort(found)
	return found, err
}

// markPriority returns the priority by which packets have their marks in a hook.
func markPriority(hook nftables.ChainHook) nftables.ChainPriority {
	if hook == *nftables.ChainHookOutput {
		return nft.OutputPriority
	}
	return *nftables.ChainPriorityMangle
}
