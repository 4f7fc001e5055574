package packetfilter

import (
	"fmt"
	"slices"

	"github.com/google/nftables"

	"github.com/proa-project/proa/internal/network/nft"
)

// DroppingChains returns the base chains of other firewalls that can drop pod traffic despite our accept rules. Such a
// chain either uses a hook that openFirewalls does not cover, or runs before packets get nft.AcceptMark.
func DroppingChains() ([]string, error) {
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
	r := &ruleset{conn: conn, rules: map[*nftables.Chain][]*nftables.Rule{}}
	r.chains = slices.DeleteFunc(all, func(c *nftables.Chain) bool {
		return isOurs(c.Table.Name) || c.Table.Family == nftables.TableFamilyIPv6 && !ipv6 || c.Table.Family == nftables.TableFamilyARP
	})
	opened := slices.DeleteFunc(r.filters(), func(c *nftables.Chain) bool {
		return *c.Priority <= *nftables.ChainPriorityMangle || !seesPods(c.Table, ipv6)
	})
	var found []string
	for _, c := range r.chains {
		if c.Hooknum == nil || slices.Contains(opened, c) {
			continue
		}
		drops, err := r.canDrop(c, map[string]bool{})
		if err != nil {
			return nil, err
		}
		if drops {
			found = append(found, fmt.Sprintf("%s %s", nft.TableID{Family: c.Table.Family, Name: c.Table.Name}, c.Name))
		}
	}
	return found, nil
}
