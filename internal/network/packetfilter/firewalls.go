package packetfilter

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"github.com/google/nftables/xt"

	"github.com/proa-project/proa/internal/network/nft"
)

// ruleset holds the chains and rules of foreign tables, that is, tables not created by proa.
type ruleset struct {
	conn   *nftables.Conn
	chains []*nftables.Chain
	rules  map[*nftables.Chain][]*nftables.Rule // loaded lazily
}

// readRuleset lists the chains of the tables that proa did not create. It includes IPv6 tables only if ipv6 is set,
// because they do not affect IPv4-only pods.
func readRuleset(conn *nftables.Conn, ipv6 bool) (*ruleset, error) {
	all, err := conn.ListChains()
	if err != nil {
		return nil, fmt.Errorf("list nftables chains: %w", err)
	}
	r := &ruleset{conn: conn, rules: map[*nftables.Chain][]*nftables.Rule{}}
	for _, c := range all {
		if !isOurs(c.Table.Name) && seesPods(c.Table, ipv6) {
			r.chains = append(r.chains, c)
		}
	}
	return r, nil
}

func seesPods(t *nftables.Table, ipv6 bool) bool {
	return t.Family == nftables.TableFamilyIPv4 || t.Family == nftables.TableFamilyINet || t.Family == nftables.TableFamilyIPv6 && ipv6
}

// filters returns the base chains that could drop pod or Service packets.
func (r *ruleset) filters() []*nftables.Chain {
	hooks := []nftables.ChainHook{*nftables.ChainHookForward, *nftables.ChainHookInput, *nftables.ChainHookOutput}
	return slices.DeleteFunc(slices.Clone(r.chains), func(c *nftables.Chain) bool {
		return c.Hooknum == nil || c.Type != nftables.ChainTypeFilter || !slices.Contains(hooks, *c.Hooknum)
	})
}

func (r *ruleset) rulesOf(c *nftables.Chain) ([]*nftables.Rule, error) {
	if rules, ok := r.rules[c]; ok {
		return rules, nil
	}
	rules, err := r.conn.GetRules(c.Table, c)
	if err != nil {
		return nil, fmt.Errorf("list rules of %s %s: %w", c.Table.Name, c.Name, err)
	}
	r.rules[c] = rules
	return rules, nil
}

// canDrop reports whether c, or any chain that it jumps to, can drop or reject packets.
func (r *ruleset) canDrop(c *nftables.Chain, seen map[string]bool) (bool, error) {
	if c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop {
		return true, nil
	}
	seen[c.Name] = true
	rules, err := r.rulesOf(c)
	if err != nil {
		return false, err
	}
	for _, rule := range rules {
		for _, e := range rule.Exprs {
			drops, next := verdictOf(e)
			if drops {
				return true, nil
			}
			if next == "" || seen[next] {
				continue
			}
			i := slices.IndexFunc(r.chains, func(o *nftables.Chain) bool {
				return o.Name == next && o.Table.Name == c.Table.Name && o.Table.Family == c.Table.Family
			})
			if i < 0 {
				continue
			}
			if drops, err := r.canDrop(r.chains[i], seen); drops || err != nil {
				return drops, err
			}
		}
	}
	return false, nil
}

// verdictOf reports whether an expression drops or rejects packets, and which chain it jumps to.
func verdictOf(e expr.Any) (drops bool, next string) {
	switch v := e.(type) {
	case *expr.Verdict:
		return v.Kind == expr.VerdictDrop, v.Chain
	case *expr.Reject:
		return true, ""
	case *expr.Target: // an extension of iptables
		return v.Name == "REJECT", ""
	}
	return false, ""
}

func comment(clusterID string) string { return "proa-" + clusterID }

// isMarked reports whether a rule has the given comment, either as we wrote it or as rewritten by an iptables-save and
// iptables-restore round trip.
func isMarked(r *nftables.Rule, want string) bool {
	if text, ok := userdata.GetString(r.UserData, userdata.TypeComment); ok && text == want {
		return true
	}
	return slices.ContainsFunc(r.Exprs, func(e expr.Any) bool {
		m, ok := e.(*expr.Match)
		if !ok || m.Name != "comment" {
			return false
		}
		switch info := m.Info.(type) {
		case *xt.Comment:
			return string(*info) == want
		case *xt.Unknown:
			text, _, _ := bytes.Cut(*info, []byte{0})
			return string(text) == want
		}
		return false
	})
}

// openFirewalls inserts an accept rule for pod and Service packets at the top of every base chain of another firewall
// that can drop packets. Chains that already have the rule are skipped.
func (f *Filter) openFirewalls() error {
	owned, err := f.insertAcceptRules()
	for table := range owned {
		err = errors.Join(err, f.openOwned(table)) // called without f.mu, because firewalld can take seconds
	}
	return err
}

// insertAcceptRules inserts the accept rules. It skips and returns the filtering tables that another process has
// locked with the nftables owner flag.
func (f *Filter) insertAcceptRules() (owned tableSet, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	conn, err := f.connect()
	if err != nil {
		return nil, err
	}
	all, err := readRuleset(conn, f.hasIPv6())
	if err != nil {
		return nil, err
	}
	owned = tableSet{}
	var failed []error
	for _, c := range all.filters() {
		opened, err := f.open(all, c)
		if opened {
			f.config.Log.Info("Another firewall drops packets; added rules to accept pod and service traffic", "table", c.Table.Name, "chain", c.Name)
		}
		if table := (nft.TableID{Family: c.Table.Family, Name: c.Table.Name}); errors.Is(err, syscall.EPERM) && ownedTables(conn)[table] {
			owned[table] = true
		} else {
			failed = append(failed, err)
		}
	}
	if f.config.NetNS == 0 {
		failed = append(failed, openLegacy(comment(f.config.ClusterID)))
	}
	return owned, errors.Join(failed...)
}

// ownedTables returns the tables that have the NFT_TABLE_F_OWNER flag. It ignores listing errors.
func ownedTables(conn *nftables.Conn) tableSet {
	// NFT_TABLE_F_OWNER is 2. Encode it in network byte order, because the nftables library does not convert
	// Table.Flags.
	owner := binary.NativeEndian.Uint32([]byte{0, 0, 0, 2})
	owned := tableSet{}
	tables, _ := conn.ListTables()
	for _, t := range tables {
		if t.Flags&owner != 0 {
			owned[nft.TableID{Family: t.Family, Name: t.Name}] = true
		}
	}
	return owned
}

// hasIPv6 reports whether the cluster has rules for IPv6. The caller holds the lock.
func (f *Filter) hasIPv6() bool {
	for id := range f.tables {
		if id.Family == nftables.TableFamilyIPv6 {
			return true
		}
	}
	return false
}

func (f *Filter) open(all *ruleset, c *nftables.Chain) (opened bool, err error) {
	mark := comment(f.config.ClusterID)
	rules, err := all.rulesOf(c)
	if err != nil || slices.ContainsFunc(rules, func(r *nftables.Rule) bool { return isMarked(r, mark) }) {
		return false, err
	}
	if drops, err := all.canDrop(c, map[string]bool{}); !drops || err != nil {
		return false, err
	}
	conn, err := f.connectToWrite()
	if err != nil {
		return false, err
	}
	conn.InsertRule(&nftables.Rule{Table: c.Table, Chain: c, Exprs: acceptRule(c), UserData: userdata.AppendString(nil, userdata.TypeComment, mark)})
	if err := conn.Flush(); err != nil {
		return false, fmt.Errorf("accept pods' packets in %s %s: %w", c.Table.Name, c.Name, err)
	}
	return true, nil
}

// acceptRule returns a rule that accepts packets with nft.AcceptMark. In an iptables chain it is encoded exactly like
// `iptables -m mark --mark 0x1000/0x1000 -j ACCEPT`, because iptables-nft cannot list or save a table containing rules
// that it would not write itself.
func acceptRule(c *nftables.Chain) []expr.Any {
	match := nft.Marked(nft.AcceptMark).Exprs
	if c.Table.Family != nftables.TableFamilyINet && c.Table.Name == "filter" && slices.Contains([]string{"INPUT", "FORWARD", "OUTPUT"}, c.Name) {
		// struct xt_mark_mtinfo1 { __u32 mark, mask; __u8 invert; }, aligned to 8 bytes
		info := make(xt.Unknown, 16)
		binary.NativeEndian.PutUint32(info, nft.AcceptMark)
		binary.NativeEndian.PutUint32(info[4:], nft.AcceptMark)
		match = []expr.Any{&expr.Match{Name: "mark", Rev: 1, Info: &info}}
	}
	return append(slices.Clone(match), &expr.Counter{}, &expr.Verdict{Kind: expr.VerdictAccept})
}

// closeFirewalls removes a cluster's accept rules.
func closeFirewalls(conn *nftables.Conn, clusterID string) error {
	all, err := readRuleset(conn, true)
	if err != nil {
		return err
	}
	for _, c := range all.filters() {
		rules, err := all.rulesOf(c)
		if err != nil {
			return err
		}
		for _, r := range rules {
			if isMarked(r, comment(clusterID)) {
				if err := conn.DelRule(r); err != nil {
					return err
				}
			}
		}
	}
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("remove rules from other firewalls: %w", err)
	}
	if ownedTables(conn)[nft.TableID{Family: nftables.TableFamilyINet, Name: firewalldTable}] {
		err = closeFirewalld(clusterID)
	}
	return errors.Join(err, closeLegacy(comment(clusterID)))
}
