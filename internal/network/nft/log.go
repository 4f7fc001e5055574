package nft

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Log copies a sample of packets to an NFLOG group. The zero value adds no rules.
type Log struct {
	Group uint16
	Pods  []netip.Prefix // sources outside these ranges can be forged, so they cannot use up the pods' share
}

const (
	logChain, loggedPods, loggedOthers = "observe", "observed_pods", "observed_others"
	logRate, logBurst                  = 10, 20 // packets per second and source address
	logMeterTimeout                    = 2 * time.Second
)

// AddTo adds the chain that Rules refers to. The chain labels packets with prefix, and never accepts or drops one.
func (l Log) AddTo(c *Change, f *Family, prefix string) {
	if l.Group == 0 {
		return
	}
	c.PutSet(Set{Name: loggedPods, Key: []nftables.SetDatatype{f.Address}, Dynamic: 4096})
	c.PutSet(Set{Name: loggedOthers, Key: []nftables.SetDatatype{f.Address}, Dynamic: 128})
	log := Statement{fmt.Sprintf("log prefix %q group %d", prefix, l.Group), []expr.Any{
		&expr.Log{Key: 1<<unix.NFTA_LOG_GROUP | 1<<unix.NFTA_LOG_PREFIX | 1<<unix.NFTA_LOG_QTHRESHOLD, Group: l.Group, Data: []byte(prefix), QThreshold: 1},
	}}
	var rules []Rule
	for _, pods := range f.Only(l.Pods) {
		rules = append(rules, Rule{f.Saddr().In(pods), meter(loggedPods, f.Saddr()), log}, Rule{f.Saddr().In(pods), Return.Do()})
	}
	c.PutChain(Chain{Name: logChain, Rules: append(rules, Rule{meter(loggedOthers, f.Saddr()), log})})
}

// Rules returns the rules that log the matching packets of new connections. Evaluation always continues after them.
func (l Log) Rules(match ...Statement) []Rule {
	if l.Group == 0 {
		return nil
	}
	return []Rule{append(append(Rule{NewConnection()}, match...), Jump(logChain).Do())}
}

// meter matches a limited rate of packets for each value of a field. It does not refresh the timeout, because an element
// that was copied into a reinstalled table has lost its limit and must expire.
func meter(set string, f Field) Statement {
	text, exprs := load([]Field{f})
	limit := &expr.Limit{Type: expr.LimitTypePkts, Rate: logRate, Unit: expr.LimitTimeSecond, Burst: logBurst}
	return Statement{
		fmt.Sprintf("add @%s { %s timeout %s limit rate %d/second burst %d packets }", set, text, logMeterTimeout, logRate, logBurst),
		append(exprs, &expr.Dynset{SrcRegKey: firstRegister, SetName: set, Operation: unix.NFT_DYNSET_OP_ADD, Timeout: logMeterTimeout, Exprs: []expr.Any{limit}}),
	}
}
